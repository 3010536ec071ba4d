/** Ingests reports with the default settings into a store in memory, for the commands that show what a node would count. */
import { hash } from 'node:crypto';
import { createAliases, NO_ALIASES } from '@secagg/gateway-formats/aliases';
import { createNames } from '@secagg/gateway-formats/names';
import { DEFAULT_REMEMBERED_REQUESTS } from '@secagg/gateway-formats/request-ids';
import { formatSettings } from '@secagg/gateway-formats/settings';
import { Jobs } from '@secagg/host/threads/jobs';
import * as z from 'zod';
import { type ObservationTables, openObservationTables } from '../../store/observations/observation-tables';
import { createIngestStore } from './ingest-store';
import { type IngestStore, OpenBatches } from './open-batch';
import { ReportWriter } from './report-writer';

export const openTablesInMemory = (maxObservations: number): ObservationTables =>
  openObservationTables({
    dataDir: null,
    hash: (text) => hash('sha256', text),
    maxObservations,
    maxRememberedRequests: DEFAULT_REMEMBERED_REQUESTS,
  });

/**
 * @param isListed returns true if the catalogue contains a model–task pair
 * @param override returns the methods of the store that the caller replaces
 */
export function openDefaultBatches(
  tables: ObservationTables,
  isListed: (key: string) => boolean,
  override: (store: IngestStore) => Partial<IngestStore>,
): OpenBatches {
  const settings = z.object(formatSettings).parse({});
  const names = createNames(createAliases(NO_ALIASES), settings, isListed);
  const writer = new ReportWriter(tables, new Jobs(), Date.now);
  const store = createIngestStore({ tables, writer, now: Date.now });
  return new OpenBatches(settings, names, { ...store, ...override(store) });
}
