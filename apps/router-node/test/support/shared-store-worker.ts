/** The thread of shared-store-thread.ts. It runs one observation store for each port that it receives. */
import { createRequire } from 'node:module';
import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import { serveStore } from '@secagg/host';
import { openFeatures } from '../../src/features/worker';
import { type ObservationStoreOptions } from '../../src/worker/observations/messages';
import { ObservationService } from '../../src/worker/observations/observation-service';

export interface StoreRequest {
  readonly port: MessagePort;
  readonly options: object;
  /** The file of the `ShiftedClock` that the test follows, if there is one. */
  readonly clockFile: string | undefined;
}

interface ClockPatch {
  patchClock(file: string, scopes: readonly object[]): void;
  restoreClock(): void;
}

// The thread may have preloaded the patch, and only that copy can undo it.
const patchFile = workerData as string;
const patch = createRequire(patchFile)(patchFile) as ClockPatch;

parentPort?.on('message', (request: StoreRequest) => {
  const options = request.options as ObservationStoreOptions;
  if (request.clockFile === undefined) patch.restoreClock();
  else patch.patchClock(request.clockFile, [globalThis]);
  void serveStore(request.port, (onProgress) =>
    ObservationService.open({ ...options, onProgress }, options.withoutFeatures ? undefined : openFeatures),
  );
});
