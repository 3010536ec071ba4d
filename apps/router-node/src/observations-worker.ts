/**
 * The worker thread that runs the observation store.
 *
 * If the thread that polls the coordinator also handled observations, its delays would reveal the gateway's traffic.
 * Working in slices on that thread would not help, because their number is observable. The main thread still runs the
 * HTTP server, which can delay a poll by less than a millisecond.
 *
 * The worker has its own database file, because SQLite allows one writer at a time, and a waiting ledger write would
 * also reveal traffic. Two files cannot share a transaction, so a round first claims its observations (see
 * store/observations/claims/claims.ts).
 */
import { getPriority, setPriority } from 'node:os';
import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import { collectGarbage, collectRegularly } from '@secagg/host/collect-garbage';
import { enableFailpoints } from '@secagg/host/failpoint';
import { serveStore } from '@secagg/host/threads/store-thread';
import { openFeatures } from './features/worker';
import { type ObservationStoreOptions } from './worker/messages';
import { openObservationStore } from './worker/observation-store';

/**
 * Lowers this thread's priority, so that the main thread runs first if CPUs are scarce. One step is enough, and more
 * could let other processes delay the preparation of a round. Only Linux has per-thread priorities.
 */
function lowerPriority(): void {
  try {
    if (process.platform === 'linux') setPriority(Math.min(getPriority() + 1, 19));
  } catch {
    // A sandbox may forbid this, in which case both threads have the same priority.
  }
}

const options = workerData as ObservationStoreOptions;
lowerPriority();
if (options.ownsProcess) {
  enableFailpoints(process.env);
  void collectRegularly(collectGarbage);
}
void serveStore(parentPort as MessagePort, (onProgress) =>
  openObservationStore({ ...options, onProgress }, options.withoutFeatures ? undefined : openFeatures),
);
