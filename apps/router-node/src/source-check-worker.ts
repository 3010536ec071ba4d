/** The thread in which `secagg check-source` counts spans or replays signals. A running node never loads it. */
import { parentPort, workerData } from 'node:worker_threads';
import { type SignalReplayRequest } from '@secagg/gateway-formats/signal-replay';
import { type SpanCountRequest } from '@secagg/gateway-formats/span-count';
import { countSpans } from './worker/ingest/count-spans';
import { replaySignals } from './worker/signals/replay-signals';

const request = workerData as SpanCountRequest | SignalReplayRequest;
/** A number reports progress, and any other message is the result. */
const post = (message: number | object): void => parentPort?.postMessage(message);
void ('signals' in request ? replaySignals(request, post) : countSpans(request)).then(post);
