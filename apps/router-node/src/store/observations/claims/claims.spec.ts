/** Settles claims that span several chunks, and whose rows may not be assigned yet. */
import { settleClaim } from '../../../../test/support/stored-observations';
import { useTestFolder } from '../../../../test/support/test-directory';
import { type ObservationTables, openObservationTables } from '../observation-tables';
import { CHUNK } from '../rows/observations';
import { type ClaimOutcome } from './claims';

const ROWS = 2 * CHUNK + 1;
const OMITTED = 7;
const KEY = 'c/1';

const directory = useTestFolder();
let store: ObservationTables;

function addRows(length: number, model = 'a'): void {
  const row = { model, task: 'x', success: true, latency_s: 1 };
  const rows = Array.from({ length }, () => store.observations.buildRow(row));
  store.transaction(() => store.observations.add(rows, 1));
}

beforeEach(() => {
  store = openObservationTables({ dataDir: directory(), hash: (id) => id });
  // These rows stay outside the claim, so that the first chunk is not full.
  addRows(10, 'other');
  addRows(ROWS);
  store.discards.addOmitted(OMITTED);
  store.claims.put({ roundKey: KEY, observations: ROWS }, { ...store.claims.findUnclaimedRange(), keys: ['a:x'] });
  addRows(1);
});
afterEach(() => store.close());

describe.each([true, false])('when the rows are assigned: %s', (isAssigned) => {
  it.each<ClaimOutcome>(['unused', 'published', 'abandoned'])('settles every row of a claim as %s', (outcome) => {
    if (isAssigned) while (!store.claims.assignNextChunk());
    const afterReturn = jest.fn();
    const notify = jest.spyOn(store.features, 'notify');
    while (!store.claims.settleNextChunk(KEY, outcome, { afterReturn }));

    const isReturned = outcome === 'unused';
    expect(store.observations.counts()).toEqual({ waiting: isReturned ? ROWS + 11 : 11, taken: 0 });
    expect(store.claims.all()).toEqual([]);
    expect(store.discards.omitted).toBe(isReturned ? OMITTED : 0);
    expect(afterReturn).toHaveBeenCalledTimes(Number(isReturned));
    expect(notify.mock.calls).toEqual(isReturned ? [[{ kind: 'returned', roundKey: KEY }]] : []);
  });
});

it('changes nothing if a claim is returned twice', () => {
  settleClaim(store, KEY, 'unused');
  settleClaim(store, KEY, 'unused');
  expect([store.observations.counts().waiting, store.discards.omitted]).toEqual([ROWS + 11, OMITTED]);
});
