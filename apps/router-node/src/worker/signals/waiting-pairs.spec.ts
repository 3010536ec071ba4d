/** Checks that the waiting pairs affect neither the cost of a signal nor how its listed pairs count. */
import { createAliases, NO_ALIASES } from '@secagg/gateway-formats/aliases';
import { PairMatcher } from '@secagg/gateway-formats/pair-matcher';
import { MAX_LAYOUT_KEYS } from '@secagg/schema/internal/layout/layout';
import { buildSignedFields, createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { addTotals, sumPairs } from '@secagg/schema/internal/signal/totals';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { type ObservationTables, openObservationTables } from '../../store/observations/observation-tables';
import { WaitingNames } from '../diagnostics/waiting-names';
import { acceptSignal } from './accept-signal';
import { describeSignals } from './describe-signals';

const CLUSTER = 'ab'.repeat(16);
const RULES = { aliases: createAliases(NO_ALIASES), severalSenders: true };
const SIGNED = createSignedLayout({ input: 'signals', measures: ['success'] });
const LAYOUT = {
  keys: ['large:general', 'small:general'],
  fields: buildSignedFields(SIGNED),
  max_requests_per_router: 2000,
  max_requests_per_pair: 1000,
};
let nowMs: number;
let tables: ObservationTables;

beforeEach(() => {
  nowMs = Date.UTC(2026, 0, 1);
  tables = openObservationTables({ dataDir: null, cluster: CLUSTER, hash: String, now: () => nowMs });
  tables.periods.setTerms({ minMs: HOUR_MS, layout: SIGNED });
  tables.buckets.set({ models: ['large', 'small'], tasks: ['general'], max_requests: 1000, proofs: false });
});
afterEach(() => {
  tables.close();
  jest.restoreAllMocks();
});

const listKeys = (count: number, getKey: (i: number) => string): string[] =>
  Array.from({ length: count }, (_, i) => getKey(i));
const describeWaiting = () => describeSignals(tables, LAYOUT, nowMs);
const explain = (code: string) => describeWaiting()?.warnings.find(({ reason }) => reason === code)?.detail;

/** Submits ten requests for each key, and returns the number that the node has stored. */
function put(...keys: string[]): number | 'retry' {
  const signal = {
    schema_version: 1,
    aggregation_round: 1,
    participant_count: 1,
    cluster_hash: CLUSTER,
    timestamp: new Date((nowMs += 1)).toISOString(),
    reward_signals: Object.fromEntries(
      keys.map((key) => [key, { success_rate: 1, avg_latency: 1, total_samples: 10 }]),
    ),
  };
  return acceptSignal(tables, { body: Buffer.from(JSON.stringify(signal)) }, RULES, nowMs);
}

/** Stores totals without the cost of parsing a signal. */
function store(keys: readonly string[], requests = 1): void {
  const pairs = Object.fromEntries(keys.map((key) => [key, { requests }]));
  tables.transaction(() => tables.localSignal.add({ pairs, bounds: {}, endMs: nowMs }));
}

describe('the cost of a signal', () => {
  /** Returns the characters of stored totals that the action reads and writes, and the names that it matches. */
  function measure(act: () => void): { characters: number; names: number } {
    const { seal } = tables.shared;
    const spies = [jest.spyOn(seal, 'open'), jest.spyOn(seal, 'seal')];
    const matchKey = jest.spyOn(PairMatcher.prototype, 'matchKey');
    act();
    const bodies = spies.flatMap(({ mock }) =>
      mock.calls.flatMap(([body, table]) => (table === 'local_signal' ? [body] : [])),
    );
    const cost = { characters: bodies.join('').length, names: matchKey.mock.calls.length };
    jest.restoreAllMocks();
    return cost;
  }

  function putAndDescribe(...keys: string[]): void {
    put(...keys);
    describeWaiting();
    new WaitingNames(tables).describe();
  }

  it.each([
    ['unlisted models', (i: number) => `customer-${i}:general`],
    ['unlisted tasks', (i: number) => `small:task-${i}`],
  ])('does not grow while many %s wait', (_, getKey) => {
    const measureSmall = () => {
      putAndDescribe('large:general');
      return measure(() => putAndDescribe('large:general'));
    };
    // The status looks for near matches among the 100 largest unlisted pairs.
    putAndDescribe(...listKeys(100, getKey));
    const before = measureSmall();
    putAndDescribe(...listKeys(1000, getKey));
    expect(before.characters).toBeGreaterThan(0);
    expect(measureSmall()).toEqual(before);
  });

  it('grows only logarithmically if every signal has a new name', () => {
    const putNew = (count: number): number => {
      tables.transaction(() => tables.localSignal.takeAll(`c/${count}`));
      const keys = listKeys(count, (i) => `customer-${i}:general`);
      return measure(() => keys.forEach((key) => putAndDescribe(key))).characters / count;
    };
    expect(putNew(200) / putNew(20)).toBeLessThan(2);
    expect(tables.localSignal.listBatches('c/20', []).length).toBeLessThan(10);
  });
});

it('names an unlisted pair once it has become one of the largest', () => {
  const names = new WaitingNames(tables);
  store([...listKeys(100, (i) => `customer-${i}:general`), 'late:general'], 5);
  expect(names.describe().missingKeys['late:general']).toBeUndefined();
  put('late:general');
  expect(names.describe().missingKeys['late:general']).toBe(15);
});

it('dates a signal alike, whichever rows it is merged with', () => {
  const startMs = nowMs;
  store(listKeys(20, (i) => `customer-${i}:general`));
  nowMs += 40_000;
  put('small:general');
  nowMs += 40_000;
  put('small:general');
  const { totals, earlier } = tables.localSignal.sumPeriod(startMs + 1);
  expect([totals && sumPairs(totals, 'requests'), earlier]).toEqual([10, 30]);
});

describe('when unlisted names fill the capacity', () => {
  beforeEach(() => store(listKeys(MAX_LAYOUT_KEYS - 1, (i) => `customer-${i}:general`)));

  it('counts every listed pair, and reports the omitted requests', () => {
    expect(put('last:general', 'new:general', 'small:general')).toBe(20);
    expect(put('large:general', 'LARGE:Other', 'customer-0:general', 'newer:general')).toBe(30);
    expect(describeWaiting()).toMatchObject({ counted: 30, requests: MAX_LAYOUT_KEYS - 1 + 50 });
    expect(explain('signal_discarded')).toMatch(/^20 requests.*too many unlisted pairs/);
    expect(tables.account.sumCounts(0)).toEqual({ unlisted: 20 });
    expect(tables.periods.describeExpiry()).toMatchObject({ counts: { unlisted: 20 } });
    const others = addTotals([tables.localSignal.sumWaiting()], (key) =>
      key.startsWith('customer') ? undefined : key,
    );
    expect(Object.keys(others.pairs)).toEqual(['last:general', 'small:general', 'large:general']);
  });

  it('omits no pair while the policy is unknown', () => {
    tables.buckets.set(undefined);
    expect(() => put('small:general', 'large:general')).toThrow('too many keys (limit: 65536)');
  });
});

describe('when the waiting requests reach their limit', () => {
  it('counts listed pairs despite unlisted requests', () => {
    store(['customer:general'], 1e15);
    expect(put('small:general', 'customer:general')).toBe(10);
    expect(explain('signal_discarded')).toMatch(/^10 requests/);
  });

  it('rejects further listed requests', () => {
    store(['large:general'], 1e15);
    expect(() => put('small:general')).toThrow('too many requests');
  });
});
