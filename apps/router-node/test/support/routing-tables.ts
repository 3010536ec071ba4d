import { RequestTables } from '@secagg/node-routing/store/request-tables';
import { type ObservationTables, openObservationTables } from '../../src/store/observations/observation-tables';

export type RoutingTables = ObservationTables & Pick<RequestTables, 'own' | 'compared'>;

/** Opens the core's tables with the routing feature's tables attached. */
export function openRoutingTables(options: Parameters<typeof openObservationTables>[0]): RoutingTables {
  const tables = openObservationTables(options);
  const requests = new RequestTables(tables.shared);
  const { own, compared } = requests;
  tables.features.add({
    routing: { apply: (event) => requests.apply(event), listKeysSince: (sinceMs) => own.listKeysSince(sinceMs) },
  });
  return { ...tables, own, compared };
}
