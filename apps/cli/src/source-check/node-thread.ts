/** Runs the node's own code on a temporary store. */
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { type SignalReplay, type SignalReplayRequest } from '@secagg/gateway-formats/signal-replay';
import { type SpanCount, type SpanCountRequest } from '@secagg/gateway-formats/span-count';
import { requireProgram } from '../programs';

export const countSpans = (request: Omit<SpanCountRequest, 'dataDir'>): Promise<SpanCount> => runThread(request);

export const replaySignals = (request: Omit<SignalReplayRequest, 'dataDir'>): Promise<SignalReplay> =>
  runThread(request);

async function runThread<Result>(request: object): Promise<Result> {
  const script = join(dirname(requireProgram('router-node')), 'source-check-worker.js');
  const dataDir = mkdtempSync(join(tmpdir(), 'secagg-check-'));
  try {
    const worker = new Worker(script, { workerData: { ...request, dataDir } });
    // Windows cannot remove the database until the thread has exited.
    const [messages] = await Promise.all([once(worker, 'message'), once(worker, 'exit')]);
    return messages[0] as Result;
  } finally {
    rmSync(dataDir, { recursive: true, force: true, maxRetries: 5 });
  }
}
