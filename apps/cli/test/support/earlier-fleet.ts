/** Creates fleets without owners, which must keep working although only earlier releases can create them. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { extractRelease } from '@secagg/testbed/last-release';

let program: string | undefined;

/** Runs a command of release 0.18.0, and returns its output. */
export async function runEarlierCommand(...args: string[]): Promise<Record<string, unknown>> {
  program ??= extractRelease('0b262025')('cli');
  const { stdout } = await promisify(execFile)(process.execPath, [program, ...args, '--json']);
  return JSON.parse(stdout) as Record<string, unknown>;
}

export const initEarlierFleet = (...args: string[]): Promise<Record<string, unknown>> =>
  runEarlierCommand('fleet', 'init', ...args);
