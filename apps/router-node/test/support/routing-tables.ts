import { RequestTables } from '@secagg/node-routing/store/request-tables';
import { openObservationTables } from '../../src/store/observation-tables';

export type RoutingTables = ReturnType<typeof openRoutingTables>;

/** Opens the core's tables with the routing feature's tables attached. */
export function openRoutingTables(options: Parameters<typeof openObservationTables>[0]) {
  const tables = openObservationTables(options);
  const requests = new RequestTables(tables.shared);
  const { own, compared } = requests;
  tables.features.add({
    routing: { apply: (event) => requests.apply(event), listKeysSince: (sinceMs) => own.listKeysSince(sinceMs) },
  });
  return { ...tables, own, compared };
}
