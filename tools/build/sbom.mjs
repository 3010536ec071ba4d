/**
 * Prints a CycloneDX software bill of materials (SBOM) with the npm packages that Secagg installs or bundles, in the
 * versions of the lock file.
 */
import { runOnShippedLock } from './shipped-lock.mjs';

const { status, stdout } = runOnShippedLock([
  'sbom',
  '--offline',
  '--sbom-format=cyclonedx',
  '--sbom-type=application',
]);
process.stdout.write(stdout);
process.exitCode = status ?? 1;
