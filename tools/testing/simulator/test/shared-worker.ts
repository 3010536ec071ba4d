/** Runs a spec's simulations in one process, because a new process spends seconds on loading and compiling code. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { formatCommand } from '../src/options';
import { type Patch } from '../src/platform/patches';
import { bundlePrograms } from '../src/platform/programs';
import { type Order, type Outcome } from '../src/simulation';
import { WorkerProcess } from '../src/worker-process';

const workspace = join(__dirname, '../../../..');
export const script = findShippedProgram('simulator');

/** Returns a function that runs a simulation, and throws if any of its checks fails. */
export function useSharedWorker(patches: readonly Patch[] = []): (order: Omit<Order, 'mix'>) => Promise<Outcome> {
  const directory = mkdtempSync(join(tmpdir(), 'simulator-test-'));
  const bundle = join(directory, 'programs.js');
  let worker: WorkerProcess | undefined;
  beforeAll(() => bundlePrograms(workspace, bundle, patches));
  afterAll(async () => {
    await worker?.stop();
    rmSync(directory, { recursive: true, force: true });
  });
  return async (options) => {
    const order = { ...options, mix: {} };
    worker ??= new WorkerProcess(script, bundle);
    const outcome = await worker.run(order);
    const { events, problems } = outcome;
    if (problems.length > 0)
      throw new Error([...events, ...problems, `to reproduce: ${formatCommand(order)}`].join('\n'));
    return outcome;
  };
}
