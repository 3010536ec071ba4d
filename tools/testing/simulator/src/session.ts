/** Bundles the services and runs seeds in worker processes. */
import { type ChildProcess, fork } from 'node:child_process';
import { rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type Patch } from './platform/patches';
import { Platform } from './platform/platform';
import { bundlePrograms } from './platform/programs';
import type * as Scenario from './scenario';
import { type Order, type Outcome, simulate } from './simulation';

export interface Session {
  readonly workers: number;
  readonly trace?: boolean;
  /** Whether to enable explicit garbage collection for memory measurements. */
  readonly measures?: boolean;
  readonly patches?: readonly Patch[];
}

/** The simulator's own script, which acts as a worker if it is started with the argument `worker`. */
const script = fileURLToPath(import.meta.url);
const workspace = join(dirname(script), '../../..');
/** Workers are replaced after this many seeds, so that memory held by native modules does not accumulate. */
const PER_PROCESS = 100;

/** Calls `drive` concurrently for every worker, with a function that runs one simulation in that worker. */
export async function runWorkers<T>(
  { workers, trace, measures, patches = [] }: Session,
  drive: (run: (order: Order) => Promise<Outcome>) => Promise<T>,
): Promise<T[]> {
  const bundle = join(workspace, `node_modules/.cache/secagg-simulator/programs-${process.pid}.js`);
  // Use a large young generation, because most allocations are short-lived.
  const execArgv = [...process.execArgv, '--min-semi-space-size=64', '--max-semi-space-size=64'];
  if (trace) execArgv.push('--enable-source-maps');
  if (measures) execArgv.push('--expose-gc');
  const startWorker = (): Promise<T> => {
    let child: ChildProcess | undefined;
    let seeds = 0;
    return drive(async (order) => {
      if (seeds++ % PER_PROCESS === 0 || !child) {
        child?.disconnect();
        child = fork(script, ['worker', bundle], { execArgv });
        await receive(child);
      }
      child.send({ ...order, trace });
      return (await receive(child)) as Outcome;
    }).finally(() => child?.connected && child.disconnect());
  };
  try {
    await bundlePrograms(workspace, bundle, patches);
    return await Promise.all(Array.from({ length: workers }, startWorker));
  } finally {
    rmSync(bundle, { force: true });
  }
}

const receive = (child: ChildProcess): Promise<unknown> =>
  new Promise((resolve, reject) => {
    const ended = (code: number | null) =>
      reject(new Error(`a simulator worker exited unexpectedly with code ${code}`));
    child.once('exit', ended);
    child.once('message', (given) => {
      child.off('exit', ended);
      resolve(given);
    });
  });

/** The body of a worker process, which runs the simulations that it receives, one at a time. */
export function work(bundle: string): void {
  const platform = new Platform<typeof Scenario>(bundle, join(workspace, 'package.json'));
  process.on('message', (order: Order) => void simulate(platform, order).then((outcome) => process.send?.(outcome)));
  process.once('disconnect', () => process.exit(0));
  process.send?.('ready');
}
