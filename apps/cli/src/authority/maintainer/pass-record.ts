/** Lets `status` and the installer see how the maintainer's latest pass ended, because the process survives failures. */
import { existsSync } from 'node:fs';
import { basename, join } from 'node:path';
import { writeAtomically } from '@secagg/host/disk';
import { readLimitedFile } from '@secagg/host/limited-read';
import { type Environment } from '@secagg/host/settings/read-settings';

/** The `RuntimeDirectory` of secagg-maintainer.service. It is in memory, and systemd deletes it when the service stops. */
export const RUNTIME_DIRECTORY = '/run/secagg-maintainer';
const FILE = 'pass.json';

export interface PassRecord {
  readonly endedAtMs: number;
  /** Absent if the pass succeeded. */
  readonly error?: string;
}

/** Writes the record if the process runs under the shipped unit. Never throws, because maintenance matters more. */
export function recordPass(environment: Environment, error: string | undefined): void {
  const directory = environment.RUNTIME_DIRECTORY?.split(':').find(
    (path) => basename(path) === basename(RUNTIME_DIRECTORY),
  );
  if (directory === undefined) return;
  try {
    writeAtomically(join(directory, FILE), JSON.stringify({ endedAtMs: Date.now(), error } satisfies PassRecord));
  } catch {
    // The status reports a record that is no longer updated.
  }
}

/** Returns undefined until the first pass has ended. */
export function readPassRecord(directory: string): PassRecord | undefined {
  const file = join(directory, FILE);
  return existsSync(file) ? (JSON.parse(readLimitedFile(file).toString()) as PassRecord) : undefined;
}
