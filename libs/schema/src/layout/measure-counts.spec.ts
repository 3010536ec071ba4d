import { type RewardObservation } from '../signal/observation';
import { accumulate } from './encode';
import { requestNorm } from './request-norm';
import { coversExchange } from './exchange';
import { type RoundLayout, roundLayoutSchema } from './layout';
import { buildSignedFields, createSignedLayout, signedLayoutSchema } from './signed-layout';

type Options = NonNullable<Parameters<typeof createSignedLayout>[0]>;

const MINIMUM = { routers: 3, requests: 4 };
const CAPS = { latency: 3, quality: 3, cost: 3, speed: 3 };

function sign(options: Options, pairs: object = {}, hasCounts = true) {
  const minimum = hasCounts ? { ...MINIMUM, measures: CAPS } : MINIMUM;
  const terms = { models: ['a'], maxRequests: 10, minimum, quotas: true, countsClipping: hasCounts, ...pairs };
  return createSignedLayout({ ...options, pairs: terms });
}

function createLayout(options: Options, pairs?: object): RoundLayout {
  const signed = sign(options, pairs);
  return roundLayoutSchema.parse({
    keys: ['a:general'],
    fields: buildSignedFields(signed),
    input: signed.input,
    version: 2,
    pair_minimum: signed.pairs?.minimum,
    ...{ max_requests_per_router: 10, max_requests_per_pair: 10, max_participants: 1, word_bits: 48 },
  });
}

/** Returns the counts of the measures, in values. */
function count(layout: RoundLayout, rows: Partial<RewardObservation>[]): Record<string, number> {
  const request = { model: 'a', task: 'general', success: true, latency_s: 2 };
  const { vector } = accumulate(
    layout,
    rows.map((row) => ({ ...request, ...row })),
  );
  const entries = layout.fields.map(({ name, scale }, f) => [name, vector[f] / scale] as const);
  return Object.fromEntries(entries.filter(([name]) => /_(presence|clipped)$/.test(name)));
}

const listSets = (optional: string[]): string[][] =>
  optional.reduce((all, measure) => all.flatMap((set) => [[...set, measure], set]), [['success']]);

describe.each([
  ['requests', ['latency', 'quality', 'cost', 'speed'], 1.06],
  ['signals', ['latency', 'quality', 'cost'], 1.1],
] as const)('with the input %s', (input, optional, maxFactor) => {
  const cases = listSets([...optional]).flatMap((measures) =>
    [{}, { maxScores: 3 }, { quotas: false }].map((pairs) => [measures, pairs] as const),
  );

  it.each(cases)('raises no noise too far for %j under %j', (measures, pairs) => {
    const [before, after] = [false, true].map((hasCounts) =>
      buildSignedFields(sign({ input, measures }, pairs, hasCounts)),
    );
    expect(after.slice(0, before.length).map(({ scale }) => scale)).toEqual(before.map(({ scale }) => scale));
    expect(requestNorm({ fields: after }) / requestNorm({ fields: before })).toBeLessThanOrEqual(maxFactor);
    expect(coversExchange(after)).toBe(coversExchange(before));
  });
});

describe('the presence of a measure', () => {
  const layout = createLayout({ measures: ['success', 'latency', 'quality', 'cost', 'speed'] });
  const full = { quality: 0, tokens: 1000, cost_usd: 0.0123, output_tokens: 300 };

  it('counts only the requests that have the measure', () => {
    const rows = [full, { ...full, success: false, quality: undefined }, {}];
    expect(count(layout, rows)).toEqual({ quality_presence: 1, cost_presence: 2, speed_presence: 1 });
  });

  it('stops at its cap', () => {
    expect(count(layout, Array(10).fill(full))).toEqual({ quality_presence: 3, cost_presence: 3, speed_presence: 3 });
  });

  it('needs no field for quality under a limit on scores', () => {
    const { fields } = createLayout({ measures: ['success', 'quality'] }, { maxScores: 5 });
    expect(fields.map(({ name, as_presence }) => (as_presence ? `${name}!` : name)).join(' ')).toBe(
      'samples successes quality quality_samples! presence',
    );
  });
});

it('counts only the values above their bounds as clipped', () => {
  const rows = [
    { latency_s: 60 },
    { latency_s: 61, tokens: 1, cost_usd: 1e-4 },
    { latency_s: 900, tokens: 1, cost_usd: 1 },
  ];
  expect(count(createLayout({ input: 'signals' }), rows)).toMatchObject({ latency_clipped: 2, cost_clipped: 1 });
});

describe('a signed layout', () => {
  const signed = sign({});
  const check = (pairs: object) =>
    signedLayoutSchema.safeParse({ ...signed, pairs: { ...signed.pairs, ...pairs } }).error?.issues[0].message;

  it.each([
    [{ quality: 3, cost: 10 }, undefined],
    [{ quality: 3 }, 'must list exactly the optional measures of the layout'],
    [{ quality: 3, cost: 3, latency: 3 }, 'must list exactly the optional measures of the layout'],
    [{ quality: 3, cost: 11 }, 'must not exceed max_requests'],
  ])('checks the caps %j', (measures, problem) => expect(check({ minimum: { ...MINIMUM, measures } })).toBe(problem));

  it('counts clipping only for signals', () =>
    expect(check({ counts_clipping: true })).toBe('requires the input signals'));
});

it('rejects a round whose caps differ from its counts', () => {
  const layout = { ...createLayout({}), pair_minimum: { ...MINIMUM, measures: { quality: 3 } } };
  expect(roundLayoutSchema.safeParse(layout).error?.issues[0].message).toContain('a cap for exactly the measures');
});
