/** Checks the bounds in docs/design/privacy-analysis.md, "A request that counts twice". */
import { epsilonToRho, rhoToEpsilon } from '@secagg/dp-noise';
import { SignalAccumulator } from '@secagg/schema';
import { getChangedRequestFactor } from '@secagg/schema/internal/layout/request-distance';
import { requestNorm } from '@secagg/schema/internal/layout/request-norm';
import { encodeAndReport } from '@secagg/schema/internal/layout/signal-report';
import { buildSignedFields, createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { sumRequestSignal } from '@secagg/schema/internal/signal/totals';
import { unsafeSeededRandom } from '@secagg/test-support/random';
import { PairStore } from '../support/pair-store';
import { useTestFolder } from '../support/test-directory';

const PAIR = { model: 'a', task: 'general', tokens: 1 };
const TARGET = { ...PAIR, success: true, quality: 1, latency_s: 10_000, cost_usd: 1 };
const EXTREMES = [true, false].flatMap((success) =>
  [0, undefined].map((quality) => ({ ...PAIR, success, quality, latency_s: 0, cost_usd: 0 })),
);

/** Returns the epsilon in a round at 0.5, rounded up as in the reference. */
const toEpsilon = (factor: number): number =>
  Math.ceil(100 * rhoToEpsilon(factor * epsilonToRho(0.5, 1e-6), 1e-6)) / 100;

/** Returns the highest epsilon of two copies of the target, among other requests that all have the same values. */
function measureEpsilon(
  norm: number,
  encode: (other: (typeof EXTREMES)[number], copies: number) => Float64Array,
): number {
  const distances = EXTREMES.map((other) => {
    const [before, after] = [encode(other, 0), encode(other, 2)];
    return Math.hypot(...before.map((units, i) => units - after[i]));
  });
  return toEpsilon((Math.max(...distances) / norm) ** 2);
}

describe('an observation that is reported twice', () => {
  const directory = useTestFolder();
  let store: PairStore;
  afterEach(() => store.tables.close());

  function measure(limits: object): number {
    store = new PairStore(directory(), { pair: 100, node: 100, capacity: 100, ...limits });
    return measureEpsilon(requestNorm(store.config.layout), (other, copies) => {
      // The copies have the lowest draws, so the round selects both.
      const rows = [other, other, ...Array(copies).fill(TARGET)];
      store.replay(rows.map((row, i) => ({ observation: { ...row, requester: 'user' }, draw: 10 - i, atMs: 0 })));
      return store.choose().vector;
    });
  }

  it('has epsilon 1.05 below the limits', () => {
    expect(measure({})).toBe(1.05);
  });

  it.each([{ pair: 2 }, { node: 2 }, { requester: 2 }, { pair: 2, scoresPerPair: 250 }])(
    'has more, but at most 1.58, at the limit %j',
    (limits) => {
      const measured = measure(limits);
      expect(measured).toBeGreaterThan(1.05);
      expect(measured).toBeLessThanOrEqual(1.58);
      expect(toEpsilon(4 * getChangedRequestFactor(store.config.layout.fields, 3))).toBe(1.58);
    },
  );
});

describe('a request that a signal counts twice', () => {
  it('has more than 1.05, but at most 2.22, at the limit', () => {
    const fields = buildSignedFields(createSignedLayout({ input: 'signals' }));
    const limits = { max_requests_per_pair: 100, max_requests_per_router: 100, max_participants: 6 };
    const layout = { keys: ['a:general'], fields, word_bits: 48, ...limits };
    const privacy = { unit: 'request', clip_norm: requestNorm(layout), noise_variance_numerator: 1 } as const;
    const measured = measureEpsilon(requestNorm(layout), (other, copies) => {
      const accumulator = new SignalAccumulator();
      for (const row of [...Array(100).fill(other), ...Array(copies).fill(TARGET)]) accumulator.add(row);
      const totals = sumRequestSignal(accumulator.take());
      return encodeAndReport({ layout, privacy }, totals, unsafeSeededRandom('offsets')).vector;
    });
    expect(measured).toBeGreaterThan(1.05);
    expect(measured).toBeLessThanOrEqual(2.22);
    expect(toEpsilon(4 * 4)).toBe(2.22);
  });
});
