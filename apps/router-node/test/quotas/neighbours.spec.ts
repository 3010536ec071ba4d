/**
 * Draws small histories, leaves out each request in turn, and compares what the node would contribute. With the draws
 * fixed, one request may cause one exchange, in one pair and one round, within the norm that the ledger is charged for.
 */
import { useTestFolder } from '../support/test-directory';
import { type Feature, FEATURES, listNeighbours } from './histories';
import { type Difference, isOneExchange, ReplayedStore } from './replayed-store';

const HISTORIES = {
  seed: process.env.TEST_PROPERTY_SEED ?? '1',
  count: Number(process.env.TEST_NEIGHBOUR_HISTORIES ?? 2),
};

const directory = useTestFolder();
let store: ReplayedStore;
beforeEach(() => {
  store = new ReplayedStore(directory());
});
afterEach(() => {
  store.close();
});

it.each<[string, readonly Feature[]]>([
  ['limits and periods', []],
  ...FEATURES.map((feature): [string, Feature[]] => [feature, [feature]]),
  ['everything together', FEATURES],
])('causes at most one exchange with %s', async (_, features) => {
  const neighbours: Difference[] = [];
  for await (const neighbour of listNeighbours(store, features, HISTORIES)) neighbours.push(neighbour);
  expect(neighbours.filter((neighbour) => !isOneExchange(neighbour))).toEqual([]);
  expect(neighbours.some(({ factor }) => factor > 0)).toBe(true);
});
