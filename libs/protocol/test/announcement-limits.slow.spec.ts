/**
 * Tests both sides of each bound on an announcement, under layouts that together use every optional field. A check
 * could otherwise be wrong only for a layout with presence or quotas, for example.
 */
import { type InputTerms } from '@secagg/crypto/internal/verified-inputs/bounds';
import { verifiedWordBits } from '@secagg/crypto/internal/verified-inputs/terms';
import { type FieldSpec, type RoundLayout } from '@secagg/schema';
import { wordBitsFor } from '@secagg/schema/internal/layout/layout';
import { createSignedLayout, type SignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { SIGNED_MEASURES } from '@secagg/schema/internal/signal/measures';
import { buildWatchKeys } from '@secagg/schema/internal/signal/watch-keys';
import { worstCaseUnits } from '../src/core/round/privacy';
import { readInputTerms } from '../src/core/verified-inputs/terms';
import { type Changes, createRound } from './support/altered-announcement';
import { now } from './support/scenario';

type Round = ReturnType<typeof createRound>;
/** The function returns the last valid value for 0, and the first invalid value for 1. */
type Bound = [problem: string | RegExp, change: (excess: number) => Changes];

const PERIOD_MS = 60_000;
const pairs = { models: ['a'], maxRequests: 100 };
const minimum = { routers: 3, requests: 40, measures: { cost: 50 } };
const vectors = { keys: [], fields: [], vector: { length: 4, l2Bound: 1 } };
/** This much noise widens the words beyond the minimum of the layout's schema. */
const privacy = { rho: 1e-5 };
const unsigned = { maxRequestsPerRouter: 10, privacy };

const createSigned = (layout: SignedLayout, keys = ['a:general']): Round =>
  createRound(
    { privacy_units: ['request'], layout, periods: { min_ms: PERIOD_MS } },
    { ...unsigned, keys, startMs: now - PERIOD_MS },
  );

const ROUNDS: Record<string, Round> = {
  'an unsigned layout': createRound({}, unsigned),
  vectors: createRound({}, { ...vectors, privacy: { ...privacy, unit: 'router' } }),
  'vectors of examples': createRound(
    { privacy_units: ['example'] },
    { ...vectors, vector: { ...vectors.vector, maxExamples: 2 }, privacy: { ...privacy, unit: 'example' } },
  ),
  'a signed layout with fewer units': createSigned({
    ...createSignedLayout({ measures: ['success'] }),
    units_per_request: 400,
  }),
  'pairs without proofs': createSigned(
    createSignedLayout({ measures: ['success'], pairs: { ...pairs, proofs: false } }),
  ),
  'signals with bounds and a minimum': createSigned(
    createSignedLayout({
      input: 'signals',
      latencyBoundSeconds: 30,
      costBoundUsdPerToken: 1e-5,
      pairs: { ...pairs, minimum, countsClipping: true },
    }),
  ),
  'quotas, a minimum, every measure and watched pairs': createSigned(
    createSignedLayout({ measures: SIGNED_MEASURES, pairs: { ...pairs, minimum, quotas: true, maxScores: 1 } }),
    buildWatchKeys(['a', 'b']),
  ),
  'carried totals': createSigned(
    createSignedLayout({ pairs: { ...pairs, minimum, quotas: true, maxScores: 1, carry: true } }),
  ),
};

function listPolicyBounds({ config, epoch }: Round): Bound[] {
  const { max_participants: capacity, layout } = config;
  const { noise_variance_numerator: numerator, noise_variance_denominator: denominator, clip_norm } = config.privacy;
  const noiseStdDevUnits = Math.ceil(Math.sqrt((capacity * numerator) / denominator));
  const terms: InputTerms | undefined = readInputTerms(config);
  const bits = Math.max(wordBitsFor({ ...layout, noiseStdDevUnits }), terms ? verifiedWordBits(terms) : 0);
  const withCapacity = (max_participants: number): Changes => ({
    round: { max_participants },
    layout: { max_participants },
  });
  return [
    ['policy has expired', (excess) => ({ policy: { not_after_ms: now - excess } })],
    ['out of order', (excess) => ({ round: { send_from_ms: now - excess } })],
    ['deadline are out of order', (excess) => ({ round: { send_from_ms: config.deadline_ms - 1 + excess } })],
    ['end of the epoch', (excess) => ({ round: { deadline_ms: epoch.body.not_after_ms + excess } })],
    ['delta is larger', (excess) => ({ cluster: { min_delta_inverse: 1_000_000 + excess } })],
    ['minimum number of routers', (excess) => ({ cluster: { min_participants_per_group: 4 + excess } })],
    ['more groups', (excess) => ({ round: { groups: 1 + excess }, cluster: { max_groups: 1 } })],
    ['at least 2 assumed colluders', (excess) => ({ cluster: { min_assumed_colluders: 1 + excess } })],
    ['corrupt committee members', (excess) => ({ privacy: { assumed_colluders: 1 - excess } })],
    ['no honest router', (excess) => ({ privacy: { assumed_colluders: 3 + excess } })],
    ['disagree on the maximum', (excess) => ({ round: { max_participants: capacity + excess } })],
    ['participant limit is too low', (excess) => withCapacity(4 - excess)],
    [/wrap around|need words/, (excess) => ({ layout: { word_bits: bits - excess } })],
    ['clip norm', (excess) => ({ privacy: { clip_norm: clip_norm - excess } })],
    ['noise floor', (excess) => ({ cluster: { max_round_rho_units: worstCaseUnits(config) - excess } })],
  ];
}

function listRouterBounds({ config, view }: Round): Bound[] {
  const units = worstCaseUnits(config);
  const toleranceMs = view.policy.clock_tolerance_ms;
  const hasPeriod = config.start_ms !== undefined;
  // A slow clock also shortens the period.
  const earlierStart = hasPeriod ? { start_ms: now - PERIOD_MS - toleranceMs } : {};
  const afterRound = (highest: number, round: number): Changes => ({
    state: { highestRound: new Map([[config.cluster, highest]]) },
    round: { round: round as never },
  });
  return [
    ['not above', (excess) => afterRound(excess, 1)],
    ['too far above', (excess) => afterRound(0, 2 ** 32 + excess)],
    ['too far above the highest round', (excess) => afterRound(1, 1 + 2 ** 20 + excess)],
    ['below the highest epoch', (excess) => ({ state: { highestEpoch: config.epoch + excess } })],
    ['restored', (excess) => ({ state: { restoredAtMs: now - toleranceMs - 1 + excess } })],
    ['s behind', (excess) => ({ nowMs: now + toleranceMs + excess })],
    ['s ahead', (excess) => ({ nowMs: now - toleranceMs - excess, round: earlierStart })],
    ...(hasPeriod ? [['too early', (excess) => ({ nowMs: now - PERIOD_MS / 10 - excess })] satisfies Bound] : []),
    ['at most 5 routers', (excess) => ({ round: { min_participants_per_group: 5 + excess } })],
    ['honest quorum', (excess) => ({ limits: { minHonestPerGroup: 3 + excess } })],
    ['limit per round', (excess) => ({ limits: { maxRoundRhoUnits: units - excess } })],
    [
      'quarantined',
      (excess) => ({
        ...afterRound(1, 3 - excess),
        cluster: { quarantine_rounds: 2 },
        state: { quarantines: new Map([[config.cluster, { round: 1, untilRound: 9 }]]) },
      }),
    ],
  ];
}

function listModeBounds({ config, policy }: Round): Bound[] {
  const bounds: Bound[] = [];
  bounds.push(
    [
      'privacy budget',
      (excess) => ({ limits: { budget: { units: worstCaseUnits(config) - excess, window: 'lifetime' } } }),
    ],
    ['remaining privacy budget', (excess) => ({ cluster: { budget_rho_units: worstCaseUnits(config) - excess } })],
    ['no noise', (excess) => ({ privacy: { noise_variance_numerator: 0 }, cluster: { unsafe_no_noise: !excess } })],
    [
      'this party does not',
      (excess) => ({ privacy: { noise_variance_numerator: 0 }, limits: { unsafeNoNoise: !excess } }),
    ],
  );
  if (policy.periods)
    bounds.push(
      ['a period of at least', (excess) => ({ round: { start_ms: now - PERIOD_MS + excess } })],
      ['periods require', (excess) => ({ round: { min_participants_per_group: 4 - excess } })],
      ['whole period', (excess) => ({ state: { consumedUntilMs: now - PERIOD_MS + excess } })],
    );
  return bounds;
}

/** Lists the values that must equal the signed ones, so that both neighbours are wrong. */
function listExactValues({ config: { layout, verified_inputs: proofs }, policy }: Round): Bound[] {
  const values: Bound[] = [];
  const total = layout.max_requests_per_router;
  const changeField = (name: string, property: 'scale' | 'centre_units' | 'bound_units', by: number): Changes => {
    const change = (field: FieldSpec): FieldSpec => ({ ...field, [property]: field[property] + by });
    return { layout: { fields: layout.fields.map((field) => (field.name === name ? change(field) : field)) } };
  };
  if (policy.layout) values.push(['fields differ', (by) => changeField('successes', 'centre_units', by)]);
  if (layout.input === 'signals')
    values.push(
      ['its fields differ', (by) => changeField('latency', 'scale', by)],
      ['measures and bounds', (by) => changeField('cost', 'bound_units', by)],
    );
  if (!policy.layout?.pairs) return values;
  values.push(
    ['limit per pair', (by) => ({ layout: { max_requests_per_pair: pairs.maxRequests + by } })],
    ['sum of the limits', (by) => ({ layout: { max_requests_per_router: total + by } })],
  );
  if (proofs)
    values.push(['limit on scores', (by) => ({ round: { verified_inputs: { max_scored_per_router: total + by } } })]);
  const { pair_minimum: signed } = layout;
  const withMinimum = (change: object): Changes => ({ layout: { pair_minimum: { ...minimum, ...signed, ...change } } });
  if (signed)
    values.push(
      ['its minimum per pair', (by) => withMinimum({ routers: signed.routers + by })],
      ['minimum per pair is 3', (by) => withMinimum({ requests: signed.requests + by })],
      ['for cost', (by) => withMinimum({ measures: { ...signed.measures, cost: 50 + by } })],
    );
  return values;
}

describe.each(Object.entries(ROUNDS))('with %s', (_, round) => {
  it.each(listPolicyBounds(round))('every party reports "%s" beyond the limit', (problem, change) => {
    expect(() => round.verify(change(0))).not.toThrow();
    expect(() => round.verify(change(1))).toThrow(problem);
  });

  it.each([...listRouterBounds(round), ...listModeBounds(round)])(
    'a router reports "%s" beyond the limit',
    (problem, change) => {
      expect(() => round.checkAsRouter(change(0))).not.toThrow();
      expect(() => round.checkAsRouter(change(1))).toThrow(problem);
    },
  );

  it.each([
    [0, 2 ** 32],
    [1, 1 + 2 ** 20],
  ])('a router that has seen epoch %d can reach epoch %d', (highestEpoch, last) => {
    const check = (epoch: number) => round.checkAsRouter({ state: { highestEpoch }, round: { epoch: epoch as never } });
    // The router checks the number before it compares the announcement with the epoch's certificate.
    expect(() => check(last)).toThrow('different epoch');
    expect(() => check(last + 1)).toThrow('too far above the highest epoch');
  });

  for (const [problem, change] of listExactValues(round))
    it(`every party reports "${problem}" for both neighbours`, () => {
      for (const by of [-1, 1]) expect(() => round.verify(change(by))).toThrow(problem);
    });
});

// These rounds have little noise, so that the sums of the most participants fit in 36 bits.
describe.each([
  ['counts', createRound({}, { maxRequestsPerRouter: 1 })],
  ['vectors', createRound({}, { ...vectors, privacy: { unit: 'router' } })],
])('with a lattice suite and %s', (_, round) => {
  const verify = (suite: Round['config']['suite'], word_bits: number, max_participants: number) =>
    round.verify({
      policy: { suites: [suite] },
      round: { suite, max_participants },
      layout: { word_bits, max_participants },
    });

  it('rlwe-2048 has words of at most 36 bits', () => {
    expect(() => verify('rlwe-2048', 36, 5)).not.toThrow();
    expect(() => verify('rlwe-2048', 37, 5)).toThrow('does not support');
  });

  it.each(['rlwe-2048', 'rlwe-4096'] as const)('%s has at most 32767 participants', (suite) => {
    expect(() => verify(suite, 36, 32_767)).not.toThrow();
    expect(() => verify(suite, 36, 32_768)).toThrow('does not support');
  });
});

type OptionalKeys<T> = { [Key in keyof T]-?: undefined extends T[Key] ? Key : never }[keyof T];
type Part = RoundLayout & FieldSpec & Omit<SignedLayout, 'input'>;
type NestedPart = NonNullable<SignedLayout['pairs']> & NonNullable<RoundLayout['vector']>;

it('covers every optional field of a layout', () => {
  // The type check fails if a layout gains an optional field that this list lacks.
  const optional: Record<OptionalKeys<Part> | OptionalKeys<NestedPart>, true> = {
    input: true,
    version: true,
    vector: true,
    max_examples: true,
    max_requests_per_pair: true,
    pair_minimum: true,
    comparison_scale: true,
    successes_only: true,
    max_latency_ms: true,
    max_cost_nano_usd_per_token: true,
    units_per_request: true,
    pairs: true,
    minimum: true,
    quota: true,
    max_scores: true,
    as_presence: true,
    counts_clipping: true,
    carry: true,
    carries: true,
  };
  const used = JSON.stringify(Object.values(ROUNDS).map(({ config, policy }) => [config.layout, policy.layout]));
  expect(Object.keys(optional).filter((name) => !used.includes(`"${name}":`))).toEqual([]);
});
