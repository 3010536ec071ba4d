import { createHash } from 'node:crypto';
import { parseAliases } from '@secagg/gateway-formats/aliases';
import { idsOfPlain, type IncomingRow, scoredRequest } from '@secagg/gateway-formats/rows';
import { addStatistics, noOwnStatistics } from '@secagg/priors';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { type RewardObservation } from '@secagg/schema';
import { openRoutingTables, type RoutingTables } from '../../../test/support/routing-tables';
import { claim, readWaiting, settleClaim } from '../../../test/support/stored-observations';
import { useTestFolder } from '../../../test/support/test-directory';
import { deleteExpiredChunk } from '../../store/observations/expiry';
import { RowAdder } from './row-adder';

const NOW_MS = 1_800_000_000_000;
const folder = useTestFolder();
let store: RoutingTables;
let adder: RowAdder;

/** The draw of the report with this index. */
const drawAt = (index: number) => createHash('sha256').update(String(index)).digest().readUInt32BE();

function open(maxObservations: number, requestsPerRequester?: number) {
  let drawn = 0;
  const draw = () => drawAt(drawn++);
  store = openRoutingTables({
    dataDir: folder(),
    hash: (text) => text.padStart(22, '_'),
    draw,
    requestsPerRequester,
    maxObservations,
  });
  store.catalogue.learn(['m:t']);
  adder = new RowAdder(store, () => NOW_MS);
}
afterEach(() => store.close());

const range = (from: number, to: number) => Array.from({ length: to - from }, (_, i) => from + i);
const add = (rows: IncomingRow[]) => store.transaction(() => adder.add(rows));

/** Reports requests in batches. The latency of each request is its index. */
function report(from: number, to: number, change: (index: number) => Partial<RewardObservation> = () => ({})) {
  return range(0, Math.ceil((to - from) / 250)).flatMap((batch) =>
    add(
      range(from + 250 * batch, Math.min(to, from + 250 * (batch + 1))).map((index) => ({
        kind: 'observation',
        observation: { model: 'm', task: 't', success: true, latency_s: index, ...change(index) },
        ids: idsOfPlain(`request-${index}`),
      })),
    ),
  );
}
const score = (index: number, quality: number) =>
  add([{ kind: 'score', request: scoredRequest({ response: `request-${index}` }), quality }])[0];
const sample = (size = -1) =>
  [...store.observations.read(store.observations.waiting.ready(['m:t'], size).map(({ id }) => id))].map(
    (row) => row.latency_s,
  );
const lowestDraws = (indexes: number[], size: number) =>
  [...indexes]
    .sort((a, b) => drawAt(a) - drawAt(b))
    .slice(0, size)
    .sort((a, b) => a - b);
const ownTotal = (key = 'm:t') =>
  store.own.readBuckets(key).reduce((total, { statistics }) => addStatistics(total, statistics), noOwnStatistics);

describe('when more requests arrive than the store holds', () => {
  beforeEach(() => open(200));

  it('accepts every report and stays within the capacity', () => {
    expect(new Set(report(0, 3000))).toEqual(new Set(['accepted']));
    expect(store.observations.counts().waiting).toBeLessThanOrEqual(200);
  });

  it('retains exactly the reports with the lowest draws, whatever their values', () => {
    report(0, 3000, (index) => ({ success: index < 1000 }));
    expect(sample(190)).toEqual(lowestDraws(range(0, 3000), 190));
  });

  it('counts every report in its own statistics', () => {
    report(0, 3000, (index) => ({ success: index < 1000 }));
    expect(ownTotal()).toMatchObject({ count: 3000, successes: 1000 });
  });

  it('counts late scores of requests outside the sample once', () => {
    report(0, 1000, (index) => (index % 2 ? { quality: 1 } : {}));
    for (const quality of [0.25, 0.5])
      for (const index of range(0, 1000)) expect(score(index, quality)).toBe('accepted');
    expect(ownTotal().quality).toEqual({ count: 1000, sum: 500, squares: 250 });
  });

  it('counts late scores under the new name after the aliases change', () => {
    report(0, 1000);
    const renaming = store.renaming(parseAliases({ models: { m: 'renamed' } }));
    while (!renaming.step());
    adder.sample.reset();
    expect(new Set(range(0, 1000).map((index) => score(index, 0.5)))).toEqual(new Set(['accepted']));
    expect(ownTotal('renamed:t').quality.count).toBe(1000);
  });

  it('recognises a repeated report that is outside the sample', () => {
    report(0, 1000);
    expect(new Set(report(0, 1000))).toEqual(new Set(['duplicate']));
  });

  it('reports the sampling rate of the next round', () => {
    report(0, 3000);
    store.sample.setSignedPairs(createSignedLayout({ pairs: { models: ['m'], maxRequests: 150 } }).pairs);
    expect(store.sample.describe()).toEqual({ reported: 3000, sampled: 150, rate: 0.05 });
  });

  it('starts a new sample as soon as a round claims the rows', () => {
    report(0, 3000);
    claim(store, 'c/1', ['m:t']);
    adder.sample.reset();
    report(3000, 3100);
    expect(sample()).toEqual(range(3000, 3100));
    expect(store.sample.describe().rate).toBe(1);
  });

  it('samples both periods uniformly after an aborted round', () => {
    report(0, 3000);
    claim(store, 'c/1', ['m:t']);
    adder.sample.reset();
    report(3000, 3500);
    settleClaim(store, 'c/1', 'unused');
    adder.sample.reset();
    report(3500, 4000);
    expect(sample(190)).toEqual(lowestDraws(range(0, 4000), 190));
    expect(store.sample.describe().reported).toBe(4000);
  });

  it('forgets the oldest request ids beyond maxRememberedRequests', () => {
    report(0, 3000);
    const retention = { observationRetentionHours: 1, requestWindowHours: 1, priorAgeLimitHours: 168 };
    while (!deleteExpiredChunk(store, { ...retention, maxRememberedRequests: 1000 }, NOW_MS).isDone);
    expect(report(1999, 2001)).toEqual(['accepted', 'duplicate']);
  });
});

describe('with a requester limit', () => {
  it('does not let a busy requester displace the others', () => {
    open(100, 2);
    report(0, 5000, (index) => ({ requester: index % 100 === 0 ? `user ${index}` : 'busy' }));
    const kept = readWaiting(store, ['m:t']).map(({ latency_s }) => latency_s!);
    expect(kept.filter((index) => index % 100 === 0)).toHaveLength(50);
    expect(kept).toHaveLength(52);
  });
});

describe('when the catalogue does not list a model', () => {
  beforeEach(() => open(100));

  it('counts reports beyond the capacity in its own statistics', () => {
    report(0, 200, () => ({ model: 'new' }));
    expect(ownTotal('new:t').count).toBe(200);
  });

  it('retains statistics for the 1,000 most used unlisted pairs', () => {
    report(0, 2, () => ({ model: 'used' }));
    report(2, 3);
    report(3, 3000, (index) => ({ model: `tuned-${index}` }));
    expect(store.own.keys()).toHaveLength(1001);
    expect([ownTotal('used:t').count, ownTotal('m:t').count]).toEqual([2, 1]);
  });

  it('retains a much used pair when one batch brings 1,000 new names', () => {
    report(0, 50, () => ({ model: 'used' }));
    add(
      range(0, 1000).map((index) => ({
        kind: 'observation',
        observation: { model: `tuned-${index}`, task: 't', success: true, latency_s: 1 },
      })),
    );
    expect(store.own.keys()).toHaveLength(1000);
    expect(ownTotal('used:t').count).toBe(50);
  });

  it('ignores a late score for a forgotten pair', () => {
    report(0, 1, () => ({ model: 'forgotten', quality: 1 }));
    report(1, 2001, (index) => ({ model: `tuned-${(index - 1) >> 1}` }));
    score(0, 0.25);
    expect(ownTotal('forgotten:t')).toEqual(noOwnStatistics);
  });

  it('counts a score that follows its request in the same batch', () => {
    const observation = { model: 'new', task: 't', success: true, latency_s: 1 };
    add([
      { kind: 'observation', observation, ids: idsOfPlain('first') },
      { kind: 'score', request: scoredRequest({ response: 'first' }), quality: 0.5 },
    ]);
    expect(ownTotal('new:t')).toMatchObject({ count: 1, quality: { count: 1, sum: 0.5 } });
  });

  it('admits a new model when every retained pair has more requests', () => {
    report(0, 2000, (index) => ({ model: `tuned-${index >> 1}` }));
    report(2000, 2001, () => ({ model: 'new' }));
    expect(ownTotal('new:t').count).toBe(1);
  });
});
