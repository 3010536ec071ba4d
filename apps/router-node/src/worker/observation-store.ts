/**
 * Assembles the observation store from one service for each subject. The services share a queue, which runs one job
 * step at a time, each well under a second. Nothing here depends on the thread in which the store runs.
 */
import { StatusJobs } from './diagnostics/status-jobs';
import { ReportJobs } from './ingest/report-jobs';
import { MaintenanceJobs } from './maintenance-jobs';
import { type ObservationStoreOptions } from './messages';
import { ResultJobs } from './rounds/result-jobs';
import { RoundJobs } from './rounds/round-jobs';
import { SignalJobs } from './signals/signal-jobs';
import { type OpenFeatures, openStoreParts, type StoreParts } from './store-parts';
import { VectorJobs } from './vectors/vector-jobs';

export const SERVICES = [ReportJobs, SignalJobs, VectorJobs, RoundJobs, ResultJobs, StatusJobs, MaintenanceJobs];

type Methods<Service> = Pick<Service, keyof Service>;

/** The methods of all services. The main thread calls them through a proxy for the worker thread. */
export type ObservationStore = Methods<ReportJobs> &
  Methods<SignalJobs> &
  Methods<VectorJobs> &
  Methods<RoundJobs> &
  Methods<ResultJobs> &
  Methods<StatusJobs> &
  Methods<MaintenanceJobs>;

/** @throws HostFault if the database is sealed under another key or is unusable */
export async function openObservationStore(
  options: ObservationStoreOptions,
  openFeatures?: OpenFeatures,
  now: () => number = Date.now,
): Promise<ObservationStore> {
  const parts = openStoreParts(options, openFeatures, now);
  const store = combineMethods(SERVICES.map((Service) => new Service(parts)));
  await finishOpening(parts);
  return store as ObservationStore;
}

/** Returns one object with the bound methods of all services. */
function combineMethods(services: readonly object[]): object {
  const methods: Record<string, unknown> = {};
  for (const service of services) {
    const prototype = Object.getPrototypeOf(service) as Record<string, () => unknown>;
    for (const name of Object.getOwnPropertyNames(prototype)) {
      if (name === 'constructor') continue;
      if (name in methods) throw new Error(`two services of the observation store have the method ${name}`);
      methods[name] = prototype[name].bind(service);
    }
  }
  return methods;
}

async function finishOpening({ options, tables, jobs, sample }: StoreParts): Promise<void> {
  const ignore = (): void => undefined;
  // A round must neither select rows by their old names nor wait for the renaming, so the store opens afterwards.
  const renaming = tables.renaming(options.aliases);
  // Renaming gives rows new ids, which would move them out of a claim whose rows are not assigned yet.
  const step = (): boolean => tables.claims.assignNextChunk() && renaming.step();
  // A claim with quotas takes long to assign, and `cancelClaimsExcept` may be about to cancel it.
  if (!tables.sample.sampler.quota || !renaming.isComplete)
    await sample.changeInSteps(jobs, 'routine', step).catch(ignore);
}
