/** Checks what a node stores, counts and reports if the policy signs a limit per pair. */
import { DEFAULT_BOUNDS } from '@secagg/gateway-formats/value-counts';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { type ObservationSettings, type Prepared } from '../../src/worker/messages';
import { SharingStore } from '../support/sharing-store';
import { useTestFolder } from '../support/test-directory';

const PERIOD_MS = 60_000;
const CLUSTER = 'ab'.repeat(8);
const layout = createSignedLayout({ input: 'signals', pairs: { models: ['busy', 'rare'], maxRequests: 50 } });
const directory = useTestFolder();
let store: SharingStore;
afterEach(() => store.service.close());

function report(count: number, getModel: (index: number) => string): Promise<unknown> {
  const values = { task: 'general', success: true, latency_s: 1, quality: 1 };
  const body = Buffer.from(
    JSON.stringify(Array.from({ length: count }, (_, i) => ({ model: getModel(i), ...values }))),
  );
  return store.service.accept({ contentType: 'application/json', body, bounds: DEFAULT_BOUNDS });
}

describe.each([
  ['with periods', true],
  ['without periods', false],
])('%s', (_, hasPeriods) => {
  async function open(change: Partial<ObservationSettings> = {}): Promise<void> {
    const periods = hasPeriods && { periods: { min_ms: PERIOD_MS } };
    const settings = { cluster: CLUSTER as never, signalPeriodsDisjoint: true, ...change };
    store = new SharingStore(directory(), { layout, privacy_units: ['request'], ...periods });
    await store.open(settings);
    await store.service.setSignedPairs(layout.pairs);
    if (hasPeriods) await store.service.setPeriodTerms({ minMs: PERIOD_MS, layout });
    await store.restart(settings);
  }

  async function runRound(): Promise<{ counts: number[]; scores: number[] } & Pick<Prepared, 'warnings'>> {
    const period = hasPeriods && { startMs: store.nowMs };
    store.nowMs += PERIOD_MS;
    const prepare = jest.spyOn(store.service, 'prepare');
    const sums = await store.runRound({ ...period, keys: ['busy:general'], minParticipantsPerGroup: 3 });
    const { counts, warnings } = await (prepare.mock.results.at(-1)!.value as Promise<Prepared>);
    const scores = Object.values(sums).map((pair) => pair.quality_samples);
    return { counts: [...counts[0].counts].map(Math.round), scores, warnings };
  }

  it('limits only the busy pair, and counts every selected score', async () => {
    await open();
    await report(300, (i) => (i < 7 ? 'rare' : 'busy'));
    expect(await store.service.status()).toMatchObject({ waiting: 300, sampling: { reported: 300, sampled: 57 } });
    expect(await runRound()).toEqual({ counts: [50, 7], scores: [50, 7], warnings: [] });
    expect((await store.service.status()).waiting).toBe(0);
  });

  it("warns the owner if the node's own limit binds", async () => {
    await open({ maxRequestsPerRound: 30 });
    await report(300, (i) => (i < 7 ? 'rare' : 'busy'));
    const { counts, warnings } = await runRound();
    expect(counts).toEqual([23, 7]);
    expect(warnings).toMatchObject([
      { reason: 'node_limit_reached', detail: expect.stringContaining('out 27 ') as string },
    ]);
  });

  it('gives all unlisted names one share of a full store', async () => {
    await open({ maxObservations: 100 });
    await report(400, () => 'busy');
    await report(500, (i) => `invented-${i}`);
    await report(7, () => 'rare');
    expect(await store.service.status()).toMatchObject({ unlistedSkipped: 456, sampling: { reported: 407 } });
    expect((await runRound()).counts).toEqual([44, 7]);
    const expired = hasPeriods ? { unlisted: 500, unsampled: 356 } : { unlisted: 0, unsampled: 0 };
    expect((await store.service.status()).expiry.counts).toMatchObject(expired);
  });

  it('stores a name that no announcement has listed', async () => {
    await open();
    await runRound();
    await report(5, () => 'future');
    expect((await store.service.status()).waiting).toBe(5);
  });

  it.each([
    ['adds a model', { ...layout.pairs!, models: ['busy'] }],
    ['removes a model', { ...layout.pairs!, models: ['busy', 'old', 'rare'] }],
    ['first signs pairs', undefined],
  ])('counts earlier requests after a delayed policy %s', async (_change, earlier) => {
    await open();
    await store.service.setSignedPairs(earlier);
    await report(30, (i) => (i < 7 ? 'rare' : 'busy'));
    await store.service.setSignedPairs(layout.pairs);
    expect((await runRound()).counts).toEqual([23, 7]);
  });

  it('scales each pair of a signal separately, although proofs are required', async () => {
    await open();
    const entry = { success_rate: 1, avg_latency: 1 };
    const signal = {
      schema_version: 1,
      aggregation_round: 1,
      participant_count: 1,
      cluster_hash: CLUSTER,
      timestamp: new Date(store.nowMs).toISOString(),
      request_bounds: { latency_s: 60 },
      reward_signals: {
        'busy:general': { ...entry, total_samples: 900 },
        'rare:general': { ...entry, total_samples: 7 },
      },
    };
    await store.service.putSignal({ body: Buffer.from(JSON.stringify(signal)) });
    expect((await runRound()).counts).toEqual([50, 7]);
    const note = (await store.service.describeSignals())?.notes.find(({ reason }) => reason === 'signal_scaled_down');
    expect(note?.detail).toMatch(/907 requests are scaled down to 57.* of "busy:general", but/);
  });
});
