/**
 * Builds the programs when npm packs `secagg`, either for `npm pack` or for an install from git. npm also runs
 * `prepare` after every `npm ci`, but it sets `npm_package_resolved` only when packing.
 */
import { spawnSync } from 'node:child_process';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

if (process.env.npm_package_resolved) {
  const run = join(dirname(fileURLToPath(import.meta.url)), 'run.mjs');
  process.exitCode = spawnSync(process.execPath, [run, 'workspace:programs'], { stdio: 'inherit' }).status ?? 1;
}
