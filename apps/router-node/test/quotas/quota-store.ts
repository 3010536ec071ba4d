/** Drives the services of a store with quotas. Each test opens its own store, which is closed afterwards. */
import { DEFAULT_BOUNDS } from '@secagg/gateway-formats/value-counts';
import { createSignedLayout, type SignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { type ObservationSettings } from '../../src/worker/messages';
import { SharingStore } from '../support/sharing-store';
import { useTestFolder } from '../support/test-directory';

export const PERIOD_MS = 60_000;
export const RETENTION_MS = 168 * HOUR_MS;
export const LIMIT = 100;
/** The policy's quota is 800. */
export const PLACES = 1000;
export const CLUSTER = { cluster: 'ab'.repeat(8) as never };
export const sign = (quotas: boolean, models = ['a', 'b']): SignedLayout =>
  createSignedLayout({ pairs: { models, maxRequests: LIMIT, quotas, proofs: false } });

const directory = useTestFolder();
export let store: SharingStore;
/** The start of the next round's period, and the number in the next request's id. */
export const next: { startMs?: number; sequence: number } = { sequence: 0 };

export async function openWithoutPolicy(
  layout: SignedLayout,
  settings: Partial<ObservationSettings> = {},
  hasPeriods = true,
): Promise<void> {
  const periods = hasPeriods ? { min_ms: PERIOD_MS } : undefined;
  store = new SharingStore(directory(), { layout, privacy_units: ['request'], ...(periods && { periods }) });
  next.startMs = periods && store.nowMs;
  next.sequence = 0;
  await store.open({ ...CLUSTER, ...settings });
}

/** @param layout the layout of the rounds, and of the store unless the test signs another */
export async function open(
  layout: SignedLayout,
  settings: Partial<ObservationSettings> = {},
  hasPeriods = true,
): Promise<void> {
  await openWithoutPolicy(layout, settings, hasPeriods);
  await adopt(layout, hasPeriods);
}

export async function adopt(layout: SignedLayout, hasPeriods = true): Promise<number | undefined> {
  await store.service.setSignedPairs(layout.pairs);
  const terms = hasPeriods ? { minMs: PERIOD_MS, layout, tasksSinceMs: store.nowMs } : undefined;
  return (await store.service.setPeriodTerms(terms)).tasksSinceMs;
}

afterEach(async () => {
  jest.restoreAllMocks();
  await store.service.close();
});

const encode = (rows: readonly object[]): Uint8Array => new Uint8Array(Buffer.from(JSON.stringify(rows)));

/** The requests' ids continue those of earlier calls, from 0. */
export async function report(model: string, length: number, values: object = {}): Promise<void> {
  const rows = Array.from({ length }, () => ({
    id: `r${next.sequence++}`,
    model,
    task: 'general',
    success: true,
    latency_s: 1,
    ...values,
  }));
  await store.service.accept({ contentType: 'application/json', body: encode(rows), bounds: DEFAULT_BOUNDS });
}

export async function score(from: number, length: number) {
  const body = Array.from({ length }, (_, i) => ({ id: `r${from + i}`, quality: 1 }));
  return (await store.report(body, 'scores')).answer;
}

export async function runRound(outcome: Parameters<SharingStore['runRound']>[1] = 'published') {
  store.nowMs += PERIOD_MS;
  const sums = await store.runRound(
    { startMs: next.startMs, keys: ['a:general'], minParticipantsPerGroup: 3 },
    outcome,
  );
  if (outcome !== 'unused') next.startMs &&= store.nowMs;
  return sums;
}

/** Returns the current period first. */
export async function listOutcomes(): Promise<object[]> {
  const { current, finished } = await store.service.describeAccount();
  return [current, ...finished].map(({ outcomes }) => outcomes);
}

export const listNotes = async (): Promise<string[]> =>
  (await store.service.status()).notes.map(({ reason }) => reason);

/** Runs `act` between the contribution and the abort. */
export async function abortRoundAfter(act: () => Promise<unknown>): Promise<void> {
  const settle = jest.spyOn(store.service, 'settleClaim').mockResolvedValueOnce();
  await runRound('unused');
  const [[settlement]] = settle.mock.calls;
  settle.mockRestore();
  await act();
  await store.service.settleClaim(settlement);
}

export async function expireAfter(elapsedMs: number): Promise<void> {
  store.nowMs += elapsedMs;
  await store.service.deleteExpired(store.nowMs);
}
