/** Checks which scores a node with `scoresPerPair` contributes. pair-sensitivity.spec.ts checks their privacy. */
import { DEFAULT_BOUNDS } from '@secagg/gateway-formats/value-counts';
import { type RewardObservation } from '@secagg/schema';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { UnsafeDraw } from '@secagg/test-support/random';
import { type ClaimOutcome } from '../../src/store/observations/claims/claims';
import { type ObservationSettings } from '../../src/worker/messages';
import { readRequestCounts } from '../../src/worker/account/request-counts';
import { type PairLimits, PairStore } from '../support/pair-store';
import { SharingStore } from '../support/sharing-store';
import { useTestFolder } from '../support/test-directory';

const directory = useTestFolder();
const REQUEST = { task: 'general', success: true, latency_s: 1 };

describe('when the test chooses the draws', () => {
  type Row = Partial<RewardObservation> & { draw?: number; atMs?: number };
  let store: PairStore;
  afterEach(() => store.tables.close());

  /** Returns each pair's requests, scores and sum of scores. By default, the last row has the lowest draw. */
  function choose(limits: Partial<PairLimits>, rows: readonly Row[]): number[][] {
    store = new PairStore(directory(), { pair: 3, node: 100, capacity: 100, scoresPerPair: 2, ...limits });
    store.replay(
      rows.map(({ draw, atMs = 10, ...values }, i) => ({
        observation: { ...REQUEST, model: 'a', ...values },
        draw: draw ?? rows.length - i,
        atMs,
      })),
    );
    const { vector } = store.choose();
    const { keys, fields } = store.config.layout;
    return keys.map((_, k) => {
      const [requests, scores, centred] = ['samples', 'quality_samples', 'quality'].map((name) => {
        const offset = fields.findIndex((field) => field.name === name);
        return vector[k * fields.length + offset] / fields[offset].scale;
      });
      return [requests, scores, centred + scores / 2];
    });
  }
  const UNSCORED: Row[] = [{}, {}, {}];

  it('adds the scores with the lowest draws, up to the target', () => {
    const rows = [{ quality: 1 }, { quality: 0.25 }, {}, {}, {}, { quality: 0.5 }];
    expect(choose({}, rows)[0]).toEqual([3, 2, 0.75]);
  });

  it('retains counted scores that exceed the target', () => {
    expect(choose({}, [{ quality: 1 }, ...Array<Row>(3).fill({ quality: 0.5 })])[0]).toEqual([3, 3, 1.5]);
  });

  it('gives each pair its own target', () => {
    const rows = [...Array<Row>(3).fill({ quality: 1 }), ...UNSCORED];
    const both = [...rows, ...rows.map((row) => ({ ...row, model: 'openai/b' }))];
    expect(choose({}, both).map(([, scores]) => scores)).toEqual([2, 2, 0]);
  });

  it('never counts more scores than requests', () => {
    expect(choose({ node: 1 }, [{ quality: 1 }, { quality: 1 }, {}])[0]).toEqual([1, 1, 1]);
    const counts = readRequestCounts(store.config.layout, store.choose().vector);
    expect(counts.find(({ without }) => without === 'quality')?.counts[0]).toBe(0);
  });

  it.each<[string, Partial<PairLimits>, Row[]]>([
    ['from before the period', { startMs: 5 }, [{ quality: 1, atMs: 1 }, ...UNSCORED]],
    ["beyond its requester's limit", { requester: 1 }, [{ quality: 1, requester: 'r' }, { requester: 'r' }, {}, {}]],
    ['that the next eviction would remove', { capacity: 6, node: 4 }, [{ quality: 1 }, {}, ...UNSCORED]],
    ['that was evicted', { capacity: 6, node: 4 }, [{ quality: 1, id: 'x' }, ...UNSCORED, ...UNSCORED]],
    ['that the node routed', {}, [{ quality: 1, id: 'x', ranking_id: 'private' }, ...UNSCORED]],
    [
      'that failed in the trial',
      {},
      [{ quality: 1, success: false, draw: -1 }, { draw: -2 }, { draw: -3 }, { draw: -4 }],
    ],
  ])('ignores the score of a request %s', (_, limits, rows) => {
    expect(choose(limits, rows)[0]).toEqual([3, 0, 0]);
  });
});

describe.each([
  ['with periods', true],
  ['without periods', false],
])('%s', (_, hasPeriods) => {
  const PERIOD_MS = 60_000;
  const KEY = 'busy:general';
  const layout = createSignedLayout({ measures: ['success', 'quality'], pairs: { models: ['busy'], maxRequests: 50 } });
  const settings: Partial<ObservationSettings> = { scoresPerPair: 250 };
  let store: SharingStore;
  let startMs: number;

  beforeEach(async () => {
    const periods = hasPeriods && { periods: { min_ms: PERIOD_MS } };
    store = new SharingStore(directory(), { layout, privacy_units: ['request'], ...periods });
    await store.open(settings);
    await store.service.setSignedPairs(layout.pairs);
    if (hasPeriods) await store.service.setPeriodTerms({ minMs: PERIOD_MS, layout });
    startMs = store.nowMs;
  });
  afterEach(() => store.service.close());

  /** Reports 200 requests, of which the first have a score. */
  function report(scores: number): Promise<unknown> {
    const rows = Array.from({ length: 200 }, (_row, i) => ({
      ...REQUEST,
      model: 'busy',
      ...(i < scores && { quality: 1 }),
    }));
    const body = Buffer.from(JSON.stringify(rows));
    return store.service.accept({ contentType: 'application/json', body, bounds: DEFAULT_BOUNDS });
  }

  /** Builds a contribution with its proof, and returns its number of scores. */
  async function runRound(outcome: ClaimOutcome): Promise<number> {
    store.nowMs += PERIOD_MS;
    const sums = await store.runRound(
      { ...(hasPeriods && { startMs }), keys: [KEY], minParticipantsPerGroup: 3 },
      outcome,
    );
    if (outcome !== 'unused') startMs = store.nowMs;
    return sums[KEY]?.quality_samples ?? 0;
  }

  it('proves a contribution that has a score for every counted request', async () => {
    await report(120);
    expect(await runRound('published')).toBe(50);
  });

  it('uses each score once, despite aborts, restarts and undecided rounds', async () => {
    const random = new UnsafeDraw('extra scores');
    const outcomes = ['unused', 'published', 'undecided', 'abandoned', 'unused', 'unused', 'undecided'] as const;
    let waiting = 0;
    for (const outcome of [...outcomes, 'published', 'published'] as const) {
      const scores = 1 + random.below(12);
      await report(scores);
      waiting += scores;
      // The node stops before it has assigned the claimed rows to their round.
      if (outcome === 'undecided') jest.spyOn(store.service, 'settleClaim').mockResolvedValueOnce(undefined);
      expect(await runRound(outcome === 'undecided' ? 'published' : outcome)).toBe(waiting);
      if (outcome !== 'unused') waiting = 0;
      if (outcome === 'undecided' || random.chance(0.5)) await store.restart(settings);
    }
  });
});
