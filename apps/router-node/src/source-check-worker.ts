/**
 * The thread in which the command runs the node's code: `secagg check-source` counts spans or replays signals, and
 * `secagg preview` replays logs. A running node never loads it.
 */
import { parentPort, workerData } from 'node:worker_threads';
import { type LogReplayRequest, type ReplayStep } from '@secagg/gateway-formats/log-replay';
import { type SignalReplayRequest } from '@secagg/gateway-formats/signal-replay';
import { type SpanCountRequest } from '@secagg/gateway-formats/span-count';
import { countSpans } from './worker/ingest/count-spans';
import { LogReplay } from './worker/ingest/replay-log';
import { replaySignals } from './worker/signals/replay-signals';

const request = workerData as SpanCountRequest | SignalReplayRequest | LogReplayRequest;
/** A number reports progress, and any other message is a result. */
const post = (message: number | object): void => parentPort?.postMessage(message);
if ('log' in request) {
  const replay = new LogReplay(request);
  parentPort?.on('message', (step: ReplayStep) => void replay.step(step).then(post));
} else void ('signals' in request ? replaySignals(request, post) : countSpans(request)).then(post);
