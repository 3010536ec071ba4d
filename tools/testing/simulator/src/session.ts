/** Bundles the services and runs seeds in worker processes. */
import { rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type Patch } from './platform/patches';
import { Platform } from './platform/platform';
import { bundlePrograms } from './platform/programs';
import type * as Scenario from './scenario';
import { type Order, type Outcome, simulate } from './simulation';
import { WorkerProcess } from './worker-process';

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
  const nodeOptions = [...process.execArgv];
  if (trace) nodeOptions.push('--enable-source-maps');
  if (measures) nodeOptions.push('--expose-gc');
  const startWorker = (): Promise<T> => {
    let worker: WorkerProcess | undefined;
    let seeds = 0;
    return drive(async (order) => {
      if (seeds++ % PER_PROCESS === 0 || !worker) {
        await worker?.stop();
        worker = new WorkerProcess(script, bundle, nodeOptions);
      }
      return worker.run({ ...order, trace });
    }).finally(() => worker?.stop());
  };
  try {
    await bundlePrograms(workspace, bundle, patches);
    return await Promise.all(Array.from({ length: workers }, startWorker));
  } finally {
    rmSync(bundle, { force: true });
  }
}

/** The body of a worker process, which runs the simulations that it receives, one at a time. */
export function work(bundle: string): void {
  const platform = new Platform<typeof Scenario>(bundle, join(workspace, 'package.json'));
  process.on('message', (order: Order) => void simulate(platform, order).then((outcome) => process.send?.(outcome)));
  process.once('disconnect', () => process.exit(0));
  process.send?.('ready');
}
