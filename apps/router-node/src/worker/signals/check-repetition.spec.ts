import { join } from 'node:path';
import { createAliases, NO_ALIASES } from '@secagg/gateway-formats/aliases';
import { Database } from '@secagg/journal/sqlite';
import { sumPairs } from '@secagg/schema/internal/signal/totals';
import { useTestFolder } from '../../../test/support/test-directory';
import { DAY_MS, MAX_REMEMBERED_SIGNALS } from '../../store/retention-limits';
import { observationMigrations, OBSERVATIONS_FILE } from '../../store/observations/observation-migrations';
import { type ObservationTables, openObservationTables } from '../../store/observations/observation-tables';
import { acceptSignal } from './accept-signal';
import { createStoreKey, systemRandom } from '@secagg/host/identity-file';

const CLUSTER = 'ab'.repeat(16);
const RULES = { aliases: createAliases(NO_ALIASES), signalPeriodsDisjoint: true };
const OVERLAP = 'could count a request twice';
const [directory, legacyDirectory] = [useTestFolder(), useTestFolder()];
let store: ObservationTables;
let nowMs: number;
let round: number;
let severalSenders: boolean;

const open = (options = {}) =>
  openObservationTables({ dataDir: directory(), cluster: CLUSTER, hash: (text) => text, ...options });
function restart(options = {}) {
  store.close();
  store = open(options);
}
beforeEach(() => {
  nowMs = Date.UTC(2026, 0, 1);
  round = 0;
  severalSenders = true;
  store = open();
});
afterEach(() => store.close());

const tick = () => new Date((nowMs += 1000)).toISOString();
const createSignal = (total_samples = 1) => ({
  schema_version: 1,
  aggregation_round: ++round,
  cluster_hash: CLUSTER,
  participant_count: 1,
  timestamp: tick(),
  reward_signals: { 'm:t': { success_rate: 1, avg_latency: 1, total_samples } },
});
const put = (signal: object, idempotencyKey?: string) =>
  acceptSignal(
    store,
    { body: Buffer.from(JSON.stringify(signal)), idempotencyKey },
    { ...RULES, severalSenders },
    nowMs,
  );
const countWaiting = () => sumPairs(store.localSignal.sumWaiting(), 'requests');

/** Accepts one signal as if the maximum number of others had preceded it. */
function expireRecords() {
  const sql = "UPDATE sqlite_sequence SET seq = seq + ? WHERE name = 'accepted_signal'";
  store.shared.database.run(sql, MAX_REMEMBERED_SIGNALS);
  put(createSignal());
}

it('adds overlapping periods in any order', () => {
  const period_start = tick();
  const signals = [1, 2, 4, 8].map((requests) => ({ ...createSignal(requests), period_start, aggregation_round: 1 }));
  for (const i of [2, 0, 3, 0, 1, 2]) put(signals[i]);
  expect(countWaiting()).toBe(15);
});

it.each([
  [undefined, undefined, 1],
  ['a', undefined, 1],
  [undefined, 'a', 1],
  ['a', 'a', 1],
  ['a', 'b', 2],
])('counts one body with the keys %s and %s as %i', (first, second, count) => {
  const signal = createSignal();
  put(signal, first);
  put(signal, second);
  expect(countWaiting()).toBe(count);
});

it('rejects a known key with different entries', () => {
  put(createSignal(1), 'a');
  expect(() => put(createSignal(2), 'a')).toThrow('unique across all senders');
  expect(countWaiting()).toBe(1);
});

it('does not reserve the key of a rejected signal', () => {
  expect(() => put(createSignal(2e15), 'a')).toThrow('too many requests');
  expect(put(createSignal(), 'a')).toBe(1);
});

it('recognises retries after a store key is added and rotated', () => {
  const signal = createSignal();
  put(signal, 'a');
  const createKey = (byte: number) => new Uint8Array(32).fill(byte);
  for (const storeKey of [createStoreKey(createKey(1)), createStoreKey(createKey(2), createKey(1))]) {
    restart({ sealing: { storeKey, router: 'router-0', random: systemRandom } });
    expect([put(signal), put(createSignal(), 'a')]).toEqual(['retry', 'retry']);
  }
});

it('rejects identical and rebuilt retries after their records expire', () => {
  const [plain, withStart] = [createSignal(), { period_start: tick(), ...createSignal() }];
  put(withStart, 'a');
  put(plain);
  expireRecords();
  expect(store.shared.database.get('SELECT count(*) FROM accepted_signal')).toEqual([1]);
  expect(() => put(plain)).toThrow(OVERLAP);
  expect(() => put({ ...withStart, timestamp: tick() }, 'a')).toThrow(OVERLAP);
});

it('rejects a signal from before a restore', () => {
  const signal = createSignal();
  store.localSignal.clear(nowMs);
  expect(() => put(signal)).toThrow(OVERLAP);
});

it('counts a retry once after severalSenders changes', () => {
  const signals = [createSignal(), createSignal(), createSignal()];
  severalSenders = false;
  put(signals[0]);
  severalSenders = true;
  expect([0, 2, 1].map((i) => put(signals[i]))).toEqual(['retry', 1, 1]);
  severalSenders = false;
  for (const signal of signals) expect(() => put(signal)).toThrow(OVERLAP);
});

it('distinguishes an undeclared second worker from a retry', () => {
  severalSenders = false;
  const signal = createSignal();
  const other = { ...signal, reward_signals: {} };
  put(signal);
  const path = 'aggregation_round';
  expect(() => put(signal)).toThrow(expect.objectContaining({ details: { path, reason: 'retry' } }));
  expect(() => put(other)).toThrow(expect.objectContaining({ details: { path } }));
  expect(() => put(other)).toThrow('--several-senders');
});

describe('with a single sender', () => {
  let signal: object;
  beforeEach(() => {
    severalSenders = false;
    put((signal = createSignal()), 'a');
    restart();
  });

  it.each([
    ['an identical retry', () => put(signal), /^this signal has already counted;/],
    ['a rebuilt retry with its key', () => put(createSignal(), 'a'), /^this signal has already counted;/],
    ['a retry with a new timestamp', () => put({ ...signal, timestamp: tick() }), /have already counted/],
  ])('explains why it rejects %s', (_, retry, message) => {
    expect(retry).toThrow(expect.objectContaining({ code: 'duplicate', message: expect.stringMatching(message) }));
    expect(countWaiting()).toBe(1);
  });

  it('accepts equal entries under a new key', () => {
    expect(put(createSignal(), 'b')).toBe(1);
  });
});

describe('with a single sender and a constant key', () => {
  beforeEach(() => {
    severalSenders = false;
    restart();
  });

  it('accepts every signal, even if earlier entries recur', () => {
    expect([1, 2, 2, 1].map((requests) => put(createSignal(requests), 'a'))).toEqual([1, 2, 2, 1]);
  });

  it('accepts equal entries for consecutive periods', () => {
    const first = { period_start: tick(), ...createSignal() };
    expect([put(first, 'a'), put({ ...createSignal(), period_start: first.timestamp }, 'a')]).toEqual([1, 1]);
  });

  it('accepts consecutive idle signals', () => {
    expect([1, 2].map(() => put({ ...createSignal(), reward_signals: {} }, 'a'))).toEqual([0, 0]);
  });
});

it('continues after a record from a wrong clock expires', () => {
  nowMs += DAY_MS;
  const early = createSignal();
  put(early);
  nowMs -= DAY_MS;
  expireRecords();
  expect(put(createSignal())).toBe(1);
  nowMs += DAY_MS;
  expect(() => put(early)).toThrow(OVERLAP);
});

describe.each([true, false])('when an earlier release accepted a signal, and severalSenders is %s', (setting) => {
  let original: object;
  beforeEach(() => {
    severalSenders = setting;
    original = createSignal(5);
    const released = observationMigrations.slice(
      0,
      observationMigrations.findIndex(({ sql }) => sql.includes('accepted_signal')),
    );
    const database = Database.open(join(legacyDirectory(), OBSERVATIONS_FILE), released, {});
    database.insert('local_signal', { body: JSON.stringify(original), is_per_request: 1 });
    database.run('UPDATE state SET signal_end_ms = ?, signal_sequence = 1', nowMs);
    database.close();
    restart({ dataDir: legacyDirectory() });
  });

  it('counts that signal once, and adds later ones', () => {
    expect(() => put(original)).toThrow(OVERLAP);
    put(createSignal());
    expect(countWaiting()).toBe(6);
  });

  it('survives a clock that goes back and forward again', () => {
    nowMs -= DAY_MS;
    const beforeCorrection = createSignal();
    tick();
    expect(() => put(beforeCorrection)).toThrow(OVERLAP);
    expect(put(createSignal())).toBe(1);
    nowMs += DAY_MS;
    expect(() => put(original)).toThrow(OVERLAP);
    expect(put(createSignal())).toBe(1);
  });
});
