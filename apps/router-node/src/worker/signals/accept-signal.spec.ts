import { join } from 'node:path';
import { createAliases, NO_ALIASES, parseAliases } from '@secagg/gateway-formats/aliases';
import { Database } from '@secagg/journal/sqlite';
import { statisticsOf } from '@secagg/priors';
import { type RoundConfig, SignalAccumulator } from '@secagg/schema';
import { defaultFields, QUALITY_FIELD_OPTIONS } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { openRoutingTables, type RoutingTables } from '../../../test/support/routing-tables';
import { settleClaim } from '../../../test/support/stored-observations';
import { useTestFolder } from '../../../test/support/test-directory';
import { chooseData } from '../rounds/choose-data';
import { WaitingNames } from '../diagnostics/waiting-names';
import { observationMigrations, OBSERVATIONS_FILE } from '../../store/observations/observation-migrations';
import { deleteExpiredChunk } from '../../store/observations/expiry';
import { acceptSignal } from './accept-signal';
import { describeSignals } from './describe-signals';

const CLUSTER = 'ab'.repeat(16);
const DAY_MS = 86_400_000;
const row = { model: 'm', task: 't', success: true, latency_s: 1 };
const [directory, legacyDirectory] = [useTestFolder(), useTestFolder()];
let nowMs: number;
let store: RoutingTables;
let accumulator: SignalAccumulator;
const open = (options = {}) =>
  (store = openRoutingTables({ dataDir: directory(), cluster: CLUSTER, hash: (text) => text, ...options }));
function restart(options = {}) {
  store.close();
  open(options);
}
beforeEach(() => {
  nowMs = Date.UTC(2026, 0, 1);
  accumulator = new SignalAccumulator({ clock: () => nowMs });
  open();
});
afterEach(() => store.close());

function takeSignal(requests: number, change = {}) {
  for (let i = 0; i < requests; i++) accumulator.add({ ...row, ...change });
  nowMs += 1000;
  return { ...accumulator.take(), cluster_hash: CLUSTER };
}
const createPlainSignal = (aggregation_round: number, entry = {}) => ({
  schema_version: 1,
  aggregation_round,
  cluster_hash: CLUSTER,
  participant_count: 1,
  timestamp: new Date((nowMs += 1000)).toISOString(),
  reward_signals: { 'm:t': { success_rate: 0.9, avg_latency: 1, total_samples: 10, ...entry } },
});
const RULES = { aliases: createAliases(NO_ALIASES) };
const put = (signal: object, rules = {}) =>
  acceptSignal(store, { body: Buffer.from(JSON.stringify(signal)) }, { ...RULES, ...rules }, nowMs);

const fields = defaultFields({ ...QUALITY_FIELD_OPTIONS, latencySamples: true });
const layout = { keys: ['m:t'], fields, max_requests_per_router: 1000, max_requests_per_pair: 1000 };
/** Claims the waiting data for a round, and returns the number of requests of its first pair. */
function contribute(roundKey: string, keys = layout.keys): number {
  const privacy = { unit: 'request', clip_norm: 1e12, noise_variance_numerator: 1 };
  const config = { cluster: CLUSTER, layout: { ...layout, keys }, privacy } as RoundConfig;
  const chosen = chooseData(store, { config }, { requestsPerRequester: Infinity, maxRequests: 1000, nowMs });
  chosen.take(roundKey);
  store.catalogue.learn(keys);
  return Math.round(chosen.vector[0] / fields[0].scale);
}
const getStatus = () => describeSignals(store, layout, nowMs);
const explain = (code: string) =>
  [...(getStatus()?.warnings ?? []), ...(getStatus()?.notes ?? [])].find((entry) => entry.reason === code)?.detail;
function observe() {
  store.observations.add([store.observations.buildRow(row)], nowMs);
  store.own.addByCaller('m:t', new Map([['', statisticsOf(row)]]), nowMs);
}

describe('when the status is polled', () => {
  function createPoll() {
    const names = new WaitingNames(store);
    return (keys = layout.keys) => [names.describe(), describeSignals(store, { ...layout, keys }, nowMs)];
  }

  it('does not read unchanged signals again', () => {
    const poll = createPoll();
    put(takeSignal(3));
    const first = structuredClone(poll());
    const sumWaiting = jest.spyOn(store.localSignal, 'sumWaiting');
    expect(poll()).toEqual(first);
    expect(sumWaiting).not.toHaveBeenCalled();
  });

  it('reflects every change to the signals and the catalogue', () => {
    const poll = createPoll();
    function pollAfresh(keys?: string[]) {
      // Any change but a new signal discards the store's views.
      store.localSignal.remove('no round');
      return poll(keys);
    }
    for (const change of [
      () => put(takeSignal(3)),
      () => put(takeSignal(2, { model: 'M' })),
      () => store.catalogue.learn(['m:t']),
      () => put(takeSignal(4, { model: 'M' })),
      () => store.buckets.set({ models: ['m'], tasks: ['general', 't'], max_requests: 10, proofs: false }),
      () => store.localSignal.takeAll('c/1'),
      () => store.localSignal.requeue('c/1'),
      () => store.localSignal.clear(nowMs),
      () => put(createPlainSignal(9), { severalSenders: true }),
    ]) {
      change();
      expect(poll()).toEqual(pollAfresh());
    }
    expect(poll(['other:t'])).toEqual(pollAfresh(['other:t']));
  });
});

it('adds up the signals of separate periods, across an aborted round', () => {
  put(takeSignal(1));
  put(takeSignal(2));
  expect(contribute('c/1')).toBe(3);
  put(takeSignal(4));
  settleClaim(store, 'c/1', 'unused');
  expect(contribute('c/2')).toBe(7);
  settleClaim(store, 'c/2', 'published');
  expect(contribute('c/3')).toBe(0);
  expect(getStatus()?.warnings).toEqual([]);
});

it('rejects a repeated signal, also after a restart', () => {
  const signal = takeSignal(1);
  put(signal);
  restart();
  expect(() => put(signal)).toThrow(expect.objectContaining({ code: 'duplicate' }));
  expect(contribute('c/1')).toBe(1);
});

it('rejects a signal from before a restore', () => {
  const signal = takeSignal(1);
  store.localSignal.clear(nowMs);
  expect(() => put(signal)).toThrow('could count a request twice');
});

it('reports the signals that a change of the cluster orphans', () => {
  put(takeSignal(3));
  restart({ cluster: 'cd'.repeat(16) });
  expect(contribute('c/1')).toBe(0);
  store.localSignal.dropExpired(nowMs);
  expect(explain('signal_discarded')).toMatch(/^3 requests/);
});

it('reports the scaling of a large signal, also after its round', () => {
  put(takeSignal(5000));
  expect(getStatus()).toMatchObject({ requests: 5000, counted: 1000 });
  expect(contribute('c/1')).toBe(1000);
  settleClaim(store, 'c/1', 'published');
  restart();
  expect(explain('signal_scaled_down')).toContain('5000 requests are scaled down to 1000');
});

it.each([{ ranking_id: 'private' }, { fallback_of: 'ranking' }])('omits and reports requests with %j', (ranking) => {
  put(takeSignal(5, ranking));
  expect(contribute('c/1')).toBe(0);
  expect(explain('signal_routed_omitted')).toContain('5 requests');
});

it('gives no count while the layout is unknown', () => {
  put(takeSignal(1));
  expect(describeSignals(store, undefined, nowMs)).toMatchObject({ requests: 1, counted: null });
});

it('uses the waiting signal of version 0.4', () => {
  const database = Database.open(join(legacyDirectory(), OBSERVATIONS_FILE), observationMigrations.slice(0, 15), {});
  database.insert('local_signal', { body: JSON.stringify(takeSignal(3)) });
  database.run('UPDATE state SET signal_end_ms = ?', nowMs);
  database.close();
  restart({ dataDir: legacyDirectory() });
  put(takeSignal(4));
  expect(contribute('c/1')).toBe(7);
});

describe('when version 0.4 stored a watched pair', () => {
  it('retains the entry with a warning, and contributes no verdict', () => {
    const signal = takeSignal(3, { model: '["a","b"]', task: 'secagg.watch', quality: 1 });
    const keys = Object.keys(signal.reward_signals);
    const database = Database.open(join(legacyDirectory(), OBSERVATIONS_FILE), observationMigrations.slice(0, 15), {});
    database.insert('local_signal', { body: JSON.stringify(signal) });
    database.run('UPDATE state SET signal_end_ms = ?', nowMs);
    database.close();
    restart({ dataDir: legacyDirectory() });
    expect(contribute('c/1', keys)).toBe(0);
    settleClaim(store, 'c/1', 'published');
    expect(describeSignals(store, { ...layout, keys }, nowMs)).toMatchObject({
      requests: 3,
      warnings: [{ reason: 'signal_not_in_catalogue' }],
    });
  });
});

describe('when a round does not list a pair', () => {
  beforeEach(() => {
    put(takeSignal(5, { model: 'new' }));
    contribute('c/1');
    settleClaim(store, 'c/1', 'published');
  });

  it('names the pair', () => {
    expect(explain('signal_not_in_catalogue')).toMatch(/^5 requests.*"new:t"/);
    const names = new WaitingNames(store);
    expect([names.countAgainstCatalogue().unlisted, names.describe().missingKeys]).toEqual([5, { 'new:t': 5 }]);
  });

  it('contributes it once to a later round that lists it', () => {
    expect([contribute('c/2', ['new:t']), contribute('c/3', ['m:t', 'new:t'])]).toEqual([5, 0]);
  });

  it('applies new aliases to it and to later signals', () => {
    const rules = parseAliases({ models: { new: 'm' } });
    store.renaming(rules).step();
    expect(contribute('c/2')).toBe(5);
    put(takeSignal(2, { model: 'new' }), { aliases: createAliases(rules) });
    expect(contribute('c/3')).toBe(2);
  });

  it('does not defer observations because of it', () => {
    observe();
    expect(contribute('c/2')).toBe(1);
  });

  it('reports its expiry, and retains listed pairs', () => {
    put(takeSignal(2));
    store.localSignal.dropExpired((nowMs += 8 * DAY_MS));
    expect(explain('signal_discarded')).toMatch(/^5 requests/);
    expect(getStatus()?.requests).toBe(2);
  });
});

it.each([0, 1])('defers observations alike after a signal with %i unlisted requests', (requests) => {
  put(takeSignal(requests, { model: 'u' }));
  contribute('c/1');
  observe();
  expect(['c/2', 'c/3'].map((key) => contribute(key, ['m:t', 'u:t']))).toEqual([0, 1]);
});

it.each([0, 1])('accepts both sources with a warning, in order %i', (first) => {
  const steps = [observe, () => put(takeSignal(5))];
  steps[first]();
  steps[1 - first]();
  expect(explain('signal_and_observations')).toContain('"m:t"');
  expect([contribute('c/1'), contribute('c/2')]).toEqual([5, 1]);
});

describe('with an unmodified GAP-371 router', () => {
  const disjoint = { signalPeriodsDisjoint: true };

  it('names each missing declaration', () => {
    expect(() => put({ ...createPlainSignal(1), cluster_hash: 'cluster_for_tests_01' })).toThrow('signalClusterHash');
    expect(() => put(createPlainSignal(1, { success_rate: 0.95 }))).toThrow('signalRateDecimals');
    put(createPlainSignal(1));
    expect(() => put(createPlainSignal(2))).toThrow('signalPeriodsDisjoint');
    expect(getStatus()?.withheld).toEqual([{ field: 'avg_latency', needs: 'request_bounds.latency_s of at most 60' }]);
  });

  it("warns that a withheld latency can reveal the router's volume", () => {
    put(createPlainSignal(1));
    const warning = getStatus()?.warnings.find(({ reason }) => reason === 'signal_fields_withheld');
    expect(warning?.detail).toContain('reveals the volume');
  });

  it('adds up signals, also after the router restarts', () => {
    for (const round of [1, 2, 1]) put(createPlainSignal(round), disjoint);
    expect(contribute('c/1')).toBe(30);
    expect(explain('signal_round_decreased')).toBeDefined();
  });

  it('rejects a late retry, and a retry with a new timestamp', () => {
    const signals = [1, 2, 2].map((round) => createPlainSignal(round));
    for (const signal of signals.slice(0, 2)) put(signal, disjoint);
    for (const signal of signals) expect(() => put(signal, disjoint)).toThrow('could count a request twice');
  });

  it('counts the other pairs, and names those that it drops', () => {
    const signal = createPlainSignal(1);
    const entry = signal.reward_signals['m:t'];
    expect(put({ ...signal, reward_signals: { 'm:t': entry, 'm:': entry, 'idle:t': { total_samples: 0 } } })).toBe(10);
    expect(explain('signal_idle_pairs')).toContain('"idle:t"');
    put(createPlainSignal(2), disjoint);
    expect(explain('signal_invalid_names')).toMatch(/^10 requests.*"m:"/);
  });

  describe.each([
    ['quality', 'quality_score', 'quality_samples'],
    ['cost', 'cost_efficiency', 'cost_samples'],
  ])('with a pair that has no %s', (measure, mean, count) => {
    it.each([
      ['null', '0', false, false],
      ['0', '0', true, false],
      ['NaN', '0', false, false],
      ['NaN', 'null', false, false],
      ['NaN', '4', false, true],
      ['null', '4', false, true],
      ['NaN', 'null', true, true],
      ['null', 'absent', true, true],
      ['absent', 'absent', true, true],
    ])('counts the rest (mean %s, count %s, declared: %s)', (value, samples, isDeclared, warns) => {
      const text = JSON.stringify(createPlainSignal(1, { empty: 0 })).replace(
        ',"empty":0',
        [`,"${mean}":${value}`, `,"${count}":${samples}`].filter((field) => !field.endsWith('absent')).join(''),
      );
      const declared = isDeclared && { signalMeasures: [measure as 'cost'], signalMaxCostUsdPerToken: 1e-4 };
      expect(acceptSignal(store, { body: Buffer.from(text) }, { ...RULES, ...declared }, nowMs)).toBe(10);
      expect(store.localSignal.sumWaiting().pairs).toEqual({
        'm:t': { requests: 10, samples: 10, successes: 9, latency_withheld: 10 },
      });
      expect(explain('signal_mean_nan')).toEqual(warns ? expect.stringContaining(`${mean} of "m:t"`) : undefined);
      expect(explain('signal_fields_ignored')).toBeUndefined();
    });
  });

  it('accepts a latency of NaN only in an idle pair', () => {
    const putNaN = (total_samples: number) => {
      const text = JSON.stringify(createPlainSignal(1, { total_samples, avg_latency: NaN })).replace('null', 'NaN');
      return acceptSignal(store, { body: Buffer.from(text) }, RULES, nowMs);
    };
    expect(() => putNaN(10)).toThrow('expected a finite number, got NaN');
    expect(putNaN(0)).toBe(0);
  });

  it('scales each rounded signal separately', () => {
    for (const round of [1, 2])
      put(createPlainSignal(round, { success_rate: 0.95, total_samples: 150 }), { ...disjoint, signalRateDecimals: 2 });
    expect(explain('signal_rounded')).toMatch(/^300 requests count as 204/);
    expect(contribute('c/1')).toBe(204);
  });

  it('names the fields that it ignores or does not collect', () => {
    put({ ...createPlainSignal(1, { p99: 3, cost_efficiency: 0.01 }), region: 'eu' });
    expect(explain('signal_fields_ignored')).toContain('"region", "p99"');
    expect(explain('signal_field_not_collected')).toContain('cost_efficiency');
  });
});

describe.each([
  ['avg_latency', 'latency', 'latency_s', 60],
  ['cost_efficiency', 'cost', 'cost_usd_per_token', 0.5],
])('when %s exceeds its declared bound', (mean, sum, name, bound) => {
  beforeEach(() => {
    put({ ...createPlainSignal(1, { [mean]: bound + 0.02, cost_samples: 10 }), request_bounds: { [name]: bound } });
  });

  it('retains the counts and clamps the mean', () => {
    expect(store.localSignal.sumWaiting().pairs['m:t']).toMatchObject({ samples: 10, successes: 9, [sum]: 10 * bound });
  });

  it('warns for 30 days, despite valid signals and a restart', () => {
    put(createPlainSignal(2), { signalPeriodsDisjoint: true });
    contribute('c/1');
    restart();
    nowMs += 29 * DAY_MS;
    expect(explain('signal_bound_exceeded')).toContain(name);
    nowMs += 2 * DAY_MS;
    expect(getStatus()).toBeUndefined();
  });
});

it('ignores a retry after a round has published the original', () => {
  const signal = takeSignal(3);
  put(signal, { severalSenders: true });
  contribute('c/1');
  settleClaim(store, 'c/1', 'published');
  store.localSignal.dropExpired((nowMs += 400 * DAY_MS));
  put(signal, { severalSenders: true });
  expect(contribute('c/2')).toBe(0);
  expect(explain('signal_repeated')).toContain('3 requests');
});

describe('when a clock that was a year ahead is corrected', () => {
  beforeEach(() => {
    nowMs += 365 * DAY_MS;
    put(takeSignal(1));
    store.localSignal.records.addRejection('an error', nowMs);
    nowMs -= 365 * DAY_MS;
  });

  it('accepts the signals of a running accumulator again', () => {
    expect(() => put(takeSignal(2))).toThrow('could count a request twice');
    expect(put(takeSignal(4))).toBe(4);
  });

  it('clears a warning after a day', () => {
    store.localSignal.dropExpired(nowMs);
    expect(explain('signal_rejected')).toBeDefined();
    nowMs += DAY_MS + 1;
    expect(explain('signal_rejected')).toBeUndefined();
  });
});

describe('when an earlier release stored a signal under the privacy unit router', () => {
  const retention = { observationRetentionHours: 168, requestWindowHours: 1, maxRememberedRequests: 10 };
  const markAsRouterUnit = () => store.shared.database.run('UPDATE local_signal SET is_per_request = 0');

  function expectCountedOnce(requests: number): void {
    for (let sweep = 0; sweep < 2; sweep++) deleteExpiredChunk(store, retention, nowMs);
    expect(explain('signal_discarded')).toMatch(new RegExp(`^${requests} requests.*privacy unit router`));
    expect(store.account.sumCounts(0)).toEqual({ expired: requests });
  }

  it('contributes none of it, and counts its requests as expired', () => {
    put(takeSignal(3));
    markAsRouterUnit();
    restart();
    expect(contribute('c/1')).toBe(0);
    expectCountedOnce(3);
  });

  it('counts the requests that an aborted round returns', () => {
    put(takeSignal(3));
    contribute('c/1');
    markAsRouterUnit();
    restart();
    deleteExpiredChunk(store, retention, nowMs);
    expect(explain('signal_discarded')).toBeUndefined();
    settleClaim(store, 'c/1', 'unused');
    expectCountedOnce(3);
  });

  it('counts the signal that version 0.4 stored', () => {
    const database = Database.open(join(legacyDirectory(), OBSERVATIONS_FILE), observationMigrations.slice(0, 15), {});
    database.insert('local_signal', { body: JSON.stringify(takeSignal(3)) });
    database.close();
    restart({ dataDir: legacyDirectory() });
    expectCountedOnce(3);
  });
});
