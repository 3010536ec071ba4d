import { statisticsOf } from '@secagg/priors';
import { defaultFields, type RoundConfig, SignalAccumulator } from '@secagg/schema';
import { release } from '../../test/support/stored-observations';
import { useTestFolder } from '../../test/support/test-directory';
import { type ObservationTables, openObservationTables } from '../store/observation-tables';
import { acceptSignal } from './accept-signal';
import { chooseData } from './choose-data';
import { DEFAULT_BOUNDS } from './values';

const CLUSTER = 'ab'.repeat(16);
const row = { model: 'm', task: 't', success: true, latency_s: 1 };
const directory = useTestFolder();
let nowMs: number;
let store: ObservationTables;
let accumulator: SignalAccumulator;
const open = () => (store = openObservationTables({ dataDir: directory(), hash: (text) => text }));
beforeEach(() => {
  nowMs = Date.UTC(2026, 0, 1);
  accumulator = new SignalAccumulator({ clock: () => nowMs });
  open();
});
afterEach(() => store.close());

function takeSignal(requests: number) {
  for (let i = 0; i < requests; i++) accumulator.add(row);
  nowMs += 1000;
  return { ...accumulator.take(), cluster_hash: CLUSTER };
}
const put = (signal: object, isPerRequest = true) =>
  acceptSignal(
    store,
    { body: Buffer.from(JSON.stringify(signal)), isPerRequest, bounds: DEFAULT_BOUNDS },
    CLUSTER,
    nowMs,
  );

const layout = { keys: ['m:t'], fields: defaultFields(), max_requests_per_router: 1000 };
/** Claims the waiting data for a round, and returns the number of requests in it. */
function contribute(roundKey: string, privacy: object = {}): number {
  const config = { cluster: CLUSTER, layout, privacy: { unit: 'request', ...privacy } } as RoundConfig;
  const chosen = chooseData(store, { config }, { requestsPerRequester: Infinity, maxRequests: 1000, nowMs });
  chosen.take(roundKey);
  return chosen.vector[0] / layout.fields[0].scale;
}

it('adds up the signals of separate periods, across an aborted round', () => {
  put(takeSignal(1));
  put(takeSignal(2));
  expect(contribute('c/1')).toBe(3);
  put(takeSignal(4));
  release(store, 'c/1', 'unused');
  expect(contribute('c/2')).toBe(7);
  release(store, 'c/2', 'published');
  expect(contribute('c/3')).toBe(0);
});

it('rejects a repeated signal, also after a restart', () => {
  const signal = takeSignal(1);
  put(signal);
  store.close();
  open();
  expect(() => put(signal)).toThrow(expect.objectContaining({ code: 'duplicate' }));
  expect(contribute('c/1')).toBe(1);
});

it('rejects a signal from before a restore', () => {
  const signal = takeSignal(1);
  store.localSignal.clear(nowMs);
  expect(() => put(signal)).toThrow('could count a request twice');
});

it('rejects a pair that was also reported as observations', () => {
  store.own.addByCaller('m:t', new Map([['', statisticsOf(row)]]), nowMs);
  expect(() => put(takeSignal(1))).toThrow('also received observations of m:t');
});

it('ignores a signal that was stored with the unit router', () => {
  put(takeSignal(1), false);
  expect(contribute('c/1')).toBe(0);
});

it('keeps signals out of sampled rounds', () => {
  put(takeSignal(1));
  expect(contribute('c/1', { sampling_ppm: 25_000 })).toBe(0);
});

it('returns the values that lack a declaration', () => {
  expect(put({ ...takeSignal(1), request_bounds: undefined })).toEqual([
    { field: 'avg_latency', needs: 'request_bounds.latency_s of at most 60' },
  ]);
});
