/** Creates fleets without owners, which must keep working although only earlier releases can create them. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { extractRelease } from '@secagg/testbed/last-release';

let program: string | undefined;

/** Runs `fleet init` of release 0.18.0 with these arguments, and returns its output. */
export async function initEarlierFleet(...args: string[]): Promise<Record<string, unknown>> {
  program ??= extractRelease('0b262025')('cli');
  const { stdout } = await promisify(execFile)(process.execPath, [program, 'fleet', 'init', ...args, '--json']);
  return JSON.parse(stdout) as Record<string, unknown>;
}
