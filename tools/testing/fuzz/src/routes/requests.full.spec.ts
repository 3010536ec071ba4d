import { documentedOperations } from '@secagg/fixtures/operations';
import { BODIES, getLastSegment } from './requests';

/** Relies on the documented operations. The specs of both apps check that these match the served routes. */
it.each(['Coordinator', 'Router-node'] as const)('has a body for every write operation of the %s', (service) => {
  const sent = documentedOperations(service).filter((operation) => /^(POST|PUT) /.test(operation));
  expect(sent.length).toBeGreaterThan(5);
  expect(sent.filter((operation) => !Object.hasOwn(BODIES, getLastSegment(operation)))).toEqual([]);
});
