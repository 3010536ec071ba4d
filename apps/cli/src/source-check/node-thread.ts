/** Runs the node's own code on a store in memory. */
import { once } from 'node:events';
import { startNodeThread } from '@secagg/call-logs';
import { type SignalReplay, type SignalReplayRequest } from '@secagg/gateway-formats/signal-replay';
import { type SpanCount, type SpanCountRequest } from '@secagg/gateway-formats/span-count';
import { requireProgram } from '../base/executables';
import { deferStopSignals } from '../base/stop-signals';

type ProgressListener = (signals: number) => void;

export const countSpans = (request: SpanCountRequest): Promise<SpanCount> =>
  deferStopSignals(() => runThread<SpanCount>(request));

export const replaySignals = (request: SignalReplayRequest, onProgress: ProgressListener): Promise<SignalReplay> =>
  runThread(request, onProgress);

async function runThread<Result extends object>(request: object, onProgress?: ProgressListener): Promise<Result> {
  const worker = startNodeThread(requireProgram('router-node'), request);
  let result: Result | undefined;
  worker.on('message', (message: Result | number) => {
    if (typeof message === 'number') onProgress?.(message);
    else result = message;
  });
  await once(worker, 'exit');
  if (!result) throw new Error("the node's thread exited without a result");
  return result;
}
