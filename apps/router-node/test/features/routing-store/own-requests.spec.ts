import { statisticsOf } from '@secagg/priors';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { openRoutingTables, type RoutingTables } from '../../support/routing-tables';
import { useTestFolder } from '../../support/test-directory';

const directory = useTestFolder();

it("retains the node's part of only the latest 512 rounds", () => {
  const tables = openRoutingTables({ dataDir: directory(), hash: (text) => text });
  tables.transaction(() => {
    for (let round = 1; round <= 600; round++) tables.own.putPart(`c/${round}`, Float64Array.of(0, round), 1000);
  });
  const known = [1, 88, 89, 600].map((round) => tables.own.readPart(`c/${round}`));
  tables.close();
  expect(known).toEqual([undefined, undefined, Float64Array.of(0, 89), Float64Array.of(0, 600)]);
});

describe('when a bucket has just been written', () => {
  const addRequest = ({ own }: RoutingTables, atMs = 1000): void =>
    own.addByCaller('m:t', new Map([['', statisticsOf({ success: true })]]), atMs);
  const rollBack = (tables: RoutingTables): void =>
    expect(() =>
      tables.transaction(() => {
        addRequest(tables);
        throw new Error('the disk is full');
      }),
    ).toThrow('the disk is full');

  it.each<[string, (tables: RoutingTables) => unknown, number[]]>([
    ['a rollback', rollBack, [2]],
    ['a request in another bucket', (tables) => addRequest(tables, 1000 + HOUR_MS), [2, 1]],
    ['its expiry', ({ own }) => own.dropOlder(HOUR_MS), [1]],
    ['the eviction of its key', ({ own }) => own.deleteKeys(['m:t']), [1]],
    ['a renaming', ({ own }) => own.rename(() => 'other:t'), [1]],
    ['a restore', ({ own }) => own.clear(), [1]],
  ])('adds the next request to the stored statistics after %s', (_, change, counts) => {
    const tables = openRoutingTables({ dataDir: null, hash: (text) => text });
    addRequest(tables);
    change(tables);
    addRequest(tables);
    expect(tables.own.readBuckets('m:t').map(({ statistics }) => statistics.count)).toEqual(counts);
    tables.close();
  });
});
