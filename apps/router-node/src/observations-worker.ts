/** The worker thread that runs the observation store (docs/design/adr/0015). */
import { getPriority, setPriority } from 'node:os';
import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import { collectGarbage, collectRegularly, enableFailpoints, serveStore } from '@secagg/host';
import { openFeatures } from './features/worker';
import { type ObservationStoreOptions } from './worker/observations/messages';
import { ObservationService } from './worker/observations/observation-service';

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
  ObservationService.open({ ...options, onProgress }, options.withoutFeatures ? undefined : openFeatures),
);
