import { decodeSums } from './decode';
import { defaultFields } from '../stored-rounds/unsigned-fields';
import { readDisplayedValue } from './displayed-values';
import { accumulate } from './encode';
import { type RoundLayout } from './layout';
import { presentResult } from './present-result';
import { addBounds } from './result-bounds';
import { buildSignedFields, createSignedLayout } from './signed-layout';

const COUNT_ERROR = 30;
const HISTOGRAMS = buildSignedFields(createSignedLayout());
const header = { aggregation_round: 1, cluster_hash: 'ab'.repeat(16), timestamp: '', participant_count: 6 };

/** Repeats each of a model's latencies. The sums are exact, but declare noise. */
function present(
  fields: RoundLayout['fields'],
  models: Record<string, [repetitions: number, ...latencies: number[]]>,
  successRate = 1,
) {
  const keys = Object.keys(models).map((model) => `${model}:t`);
  const layout = { keys, fields, max_requests_per_router: 100_000 } as RoundLayout;
  const rows = Object.entries(models).flatMap(([model, [length, ...latencies]]) =>
    latencies.flatMap((latency_s) =>
      Array.from({ length }, (_, i) => ({
        model,
        task: 't',
        success: i < successRate * length,
        latency_s,
        quality: 0.5,
      })),
    ),
  );
  const noiseVariance = (COUNT_ERROR * fields[0].scale) ** 2;
  const source = { kind: 'sums', sums: accumulate(layout, rows).vector, noiseVariance } as const;
  const decoded = decodeSums(layout, source.sums, { noiseVariance, header });
  const stored = addBounds({ ...decoded, privacy: { unit: 'request' } }, layout);
  const served = presentResult(stored, [{ round: 1, timeMs: 0, participants: 6, layout, source }]);
  return { stored, served, latencies: keys.map((key) => served.signal.reward_signals[key]?.avg_latency) };
}

describe('with linear fields', () => {
  const fields = defaultFields();
  const { stored, served, latencies } = present(fields, { a: [7200, 0.1], b: [1500, 2.3], c: [7200, 8] });

  it("serves the upper end of a latency's interval if it is near zero", () => {
    const margins = ['a:t', 'b:t'].map((key) => 2 * stored.details[key].standard_errors.avg_latency);
    expect(latencies).toEqual([0.1 + margins[0], 2.3 + margins[1], 8].map((value) => expect.closeTo(value, 1)));
  });

  it('marks that end as withheld', () => {
    expect(served.details['b:t'].latency_withheld).toBe(true);
    expect(served.withheld).toContainEqual({ key: 'b:t', measure: 'avg_latency', reason: 'noise' });
  });

  it('does not need the sums', () => expect(presentResult(stored, []).signal).toEqual(served.signal));
});

describe('with histograms', () => {
  const scattered: [number, ...number[]] = [50, 0.125, 1, 8, 64];

  describe.each([
    ['no knot stands out', scattered, 'noise', undefined],
    ['only a lower bound is known', [400, 8] as typeof scattered, 'lower_bound', Infinity],
  ])('if %s', (_, requests, reason, high) => {
    const { stored, served } = present(HISTOGRAMS, { a: requests, b: [5000, 4] });

    it('moves the pair next to the signal, with its other values', () => {
      const { avg_latency: _latency, ...others } = stored.signal.reward_signals['a:t'];
      expect(Object.keys(served.signal.reward_signals)).toEqual(['b:t']);
      expect(served.without_latency).toEqual({ 'a:t': others });
      expect(served.withheld.filter(({ measure }) => measure === 'avg_latency')).toEqual([
        { key: 'a:t', measure: 'avg_latency', reason },
      ]);
    });

    it('still displays every known value', () => {
      expect(readDisplayedValue(served, 'a:t', 'success_rate')?.value).toBeCloseTo(1);
      expect(readDisplayedValue(served, 'a:t', 'avg_latency')?.high).toBe(high);
    });

    it.each([
      [0.45, 4096],
      [0.55, undefined],
    ])('serves a success rate of %d with the latency %p', (rate, latency) => {
      const failing = present(HISTOGRAMS, { a: requests, b: [5000, 4] }, rate);
      expect(failing.latencies).toEqual([latency, 4]);
      expect(failing.served.details['a:t'].latency_withheld).toBe(true);
      expect(readDisplayedValue(failing.served, 'a:t', 'avg_latency')?.value ?? 8).toBeCloseTo(8);
    });
  });

  it('has no field for other pairs if every latency is measured', () =>
    expect(present(HISTOGRAMS, { b: [5000, 4] }).served).not.toHaveProperty('without_latency'));

  it('serves no mean without the sums that bound it', () => {
    const served = presentResult(present(HISTOGRAMS, { b: [5000, 4] }).stored, []);
    expect(served.signal.reward_signals).toEqual({});
    expect(readDisplayedValue(served, 'b:t', 'avg_latency')).toMatchObject({ value: 4, high: Infinity });
  });

  it.each([
    ['400 requests', 400, 8, ['mean', 'p95']],
    ['5,000 requests', 5000, 8, []],
    ['latencies above the last knot', 5000, 9000, ['mean', 'p50', 'p95']],
  ])('states only the upper bounds that %s support', (_, requests, latency, unbounded) => {
    const { latency_intervals: intervals } = present(HISTOGRAMS, { a: [requests, latency] }).served.details['a:t'];
    expect((['mean', 'p50', 'p95'] as const).filter((name) => !intervals?.[name].high)).toEqual(unbounded);
  });
});

it.each(['success', 'success,cost'])('retains the entries of a fleet that measures only %s', (names) => {
  const measures = names.split(',');
  const { served, latencies } = present(buildSignedFields(createSignedLayout({ measures })), { a: [5000, 1] });
  expect(latencies).toEqual([4096]);
  expect(served.details['a:t'].latency_withheld).toBe(true);
});
