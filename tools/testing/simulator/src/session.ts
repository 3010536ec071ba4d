/** Bundles the services, optionally with an injected bug, and runs seeds in worker processes. */
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { type ChildProcess, fork } from 'node:child_process';
import { type Mutation, createMutationPlugin } from './mutations';
import { bundlePrograms } from './platform/programs';
import { shortRetention } from './platform/short-retention';
import { type Outcome } from './simulation';
import { type Order, type WorkerOptions } from './worker';

export interface Session {
  readonly workspace: string;
  /** The simulator's own script, which acts as a worker when started with the argument `worker`. */
  readonly script: string;
  readonly workers: number;
  readonly trace?: boolean;
  /** Whether to enable explicit garbage collection for memory measurements. */
  readonly measures?: boolean;
  readonly mutation?: Mutation;
  /** Whether to shorten retention so that months pass in hours. */
  readonly isLong?: boolean;
}

let sessions = 0;
/** Workers are replaced after this many seeds, so that memory held by native modules does not accumulate. */
const PER_PROCESS = 100;

/** @param next returns the next simulation to run, or undefined if there are no more */
export async function runSimulations(
  { workspace, script, workers, trace = false, measures = false, mutation, isLong = false }: Session,
  next: () => Order | undefined,
  onOutcome: (outcome: Outcome) => void,
): Promise<void> {
  const directory = join(workspace, 'node_modules/.cache/secagg-simulator');
  mkdirSync(directory, { recursive: true });
  const bundle = join(directory, `programs-${process.pid}-${sessions++}.js`);
  const options: WorkerOptions = { bundle, trace, root: join(workspace, 'package.json') };
  // Use a large young generation, because most allocations are short-lived.
  const execArgv = [...process.execArgv, '--min-semi-space-size=64', '--max-semi-space-size=64'];
  if (trace) execArgv.push('--enable-source-maps');
  if (measures) execArgv.push('--expose-gc');
  const run = async (): Promise<void> => {
    for (let order = next(); order; order = next()) {
      const child = fork(script, ['worker', JSON.stringify(options)], { execArgv });
      await message(child);
      for (let left = PER_PROCESS; order && left > 0; left--) {
        child.send(order);
        onOutcome((await message(child)) as Outcome);
        order = left > 1 ? next() : undefined;
      }
      child.disconnect();
    }
  };
  try {
    const changes = [
      ...(mutation ? [createMutationPlugin(workspace, mutation)] : []),
      ...(isLong ? [shortRetention] : []),
    ];
    await bundlePrograms(workspace, bundle, changes);
    await Promise.all(Array.from({ length: workers }, run));
  } finally {
    rmSync(bundle, { force: true });
  }
}

const message = (child: ChildProcess): Promise<unknown> =>
  new Promise((resolve, reject) => {
    const ended = (code: number | null) =>
      reject(new Error(`a simulator worker exited unexpectedly with code ${code}`));
    child.once('exit', ended);
    child.once('message', (given) => {
      child.off('exit', ended);
      resolve(given);
    });
  });
