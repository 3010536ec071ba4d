/** Locates the installation of .ci/previous-sdks, which has `ai` 6, `openai` 6 and OpenTelemetry's SDK 2. */
import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';

export const PREVIOUS_SDKS = join(homedir(), '.cache/secagg-tools/previous-sdks');

/** .ci/install-programs writes this file after it has installed the packages. */
export const hasPreviousSdks = existsSync(join(PREVIOUS_SDKS, 'installed.json'));

/** Returns `describe`, or warns and returns `describe.skip` if the packages are missing. */
export function describeWithPreviousSdks(): jest.Describe {
  if (hasPreviousSdks) return describe;
  process.stderr.write('SKIPPED: the previous major versions of the SDKs are not installed (.ci/install-programs)\n');
  return describe.skip;
}
