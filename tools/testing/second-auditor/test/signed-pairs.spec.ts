/** Checks that both auditors reach the same verdict on rounds with signed pairs. */
import { type Forgery } from '@secagg/crypto/internal/verified-inputs/proof-system';
import { findTermsProblem } from '@secagg/crypto/internal/verified-inputs/terms';
import { auditTranscript } from '@secagg/protocol';
import { splitTranscript } from '@secagg/protocol/internal/auditor/transcript-files';
import { type OpenedRound } from '@secagg/protocol/internal/core/result/audited-round';
import { publishedResult } from '@secagg/protocol/internal/core/result/published-result';
import { buildContribution } from '@secagg/protocol/internal/core/router/contribute';
import { signDocument } from '@secagg/protocol/internal/core/wire/documents';
import { type RoundConfig, type RoundLayout, splitSignalKey } from '@secagg/schema';
import { decodeCanonical, encodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { buildSignedFields, createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { getPairLimit, getScoreLimit, sumPairLimits } from '@secagg/schema/internal/layout/signed-pairs';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { buildWatchKeys } from '@secagg/schema/internal/signal/watch-keys';
import { buildSampledFields } from '@secagg/schema/internal/stored-rounds/sampled-fields';
import { deriveFields } from '../signed-layout.mjs';
import { checkPairProofs } from '../verified-inputs/ranges.mjs';
import { auditTwice, now, random, type RoundOptions, runRound } from './verified-rounds';

type Round = ReturnType<typeof runRound>;
interface Options extends RoundOptions {
  readonly layout?: Parameters<typeof createSignedLayout>[0];
  readonly limit?: number;
  readonly proofs?: boolean;
  readonly quotas?: boolean;
  readonly maxScores?: number;
}

const MODELS = ['a', 'b'];
const both = (verdict: string) => ({ first: verdict, second: verdict });

/** Fills every key to its limit, by repeating ten rows. */
function fillKeys(layout: RoundLayout): Float64Array {
  const rows = layout.keys.flatMap((key) =>
    Array.from({ length: 10 }, (_, i) => ({
      ...splitSignalKey(key),
      success: i > 1,
      latency_s: 0.7 * i,
      quality: i / 9,
      cost_usd: 0.002,
      tokens: 900,
    })),
  );
  const getLimit = (i: number): number => getPairLimit(layout, layout.keys[Math.floor(i / layout.fields.length)]);
  const getRows = (i: number): number =>
    layout.fields[i % layout.fields.length].name.startsWith('quality')
      ? getScoreLimit(layout, layout.keys[Math.floor(i / layout.fields.length)])
      : getLimit(i);
  return accumulate(layout, rows).vector.map((units, i) => (units * getRows(i)) / 10);
}

function run({ layout, limit = 50, proofs, quotas, maxScores, ...options }: Options = {}): Round {
  const signed = createSignedLayout({
    ...layout,
    pairs: { models: MODELS, maxRequests: limit, proofs, quotas, maxScores },
  });
  return runRound({
    ...options,
    policy: { protocol_versions: [1, 2, 3, 4], ...options.policy },
    cluster: { verified_inputs: undefined, layout: signed, ...options.cluster },
    plan: { keys: [...buildWatchKeys(MODELS), 'a:secagg.judge'], ...options.plan },
    encode: ({ config }) => fillKeys(config.layout),
  });
}

function expectAccepted({ fleet, transcript }: Round): ReturnType<typeof publishedResult> {
  const result = publishedResult(auditTranscript(fleet.authority.publicKey, transcript) as OpenedRound);
  expect(auditTwice(splitTranscript(fleet.authority.publicKey, transcript, result))).toEqual(both('accepted'));
  return result;
}

function auditChanged({ fleet, transcript, round }: Round, change: Partial<RoundConfig>): ReturnType<typeof both> {
  const { secretKey } = fleet.coordinator.context.identity;
  const announcement = signDocument(roundConfigMessage, 'local', { ...round.config, ...change }, secretKey);
  return auditTwice(splitTranscript(fleet.authority.publicKey, { ...transcript, announcement }));
}

/** Sends the honest vector with one more request in a single coordinate. */
const exceed =
  (key: string, field: string, forgery?: Forgery): RoundOptions['forge'] =>
  (round, identity) => {
    const { layout } = round.config;
    const f = layout.fields.findIndex(({ name }) => name === field);
    const vector = fillKeys(layout);
    vector[layout.keys.indexOf(key) * layout.fields.length + f] += layout.fields[f].scale;
    return buildContribution(round, identity, vector, random, now, forgery).bytes;
  };

describe.each(['requests', 'signals'] as const)('a round with %s at every limit', (input) => {
  it.each<[string, Options]>([
    ['periods', { cluster: { periods: { min_ms: 1000 } }, plan: { startMs: now - 1000 } }],
    ['no noise', { rho: 'unsafe-none' }],
    ['no proofs and restricted readers', { proofs: false, rho: 'unsafe-none', policy: { readers: 'members' } }],
    ['quotas', { quotas: true, rho: 'unsafe-none' }],
    ['quotas but no proofs', { quotas: true, proofs: false, rho: 'unsafe-none' }],
    ['no quality', { layout: { measures: ['success', 'latency'] } }],
    ['extreme limits and noise', { limit: 1_000_000, rho: 1e-6, layout: { latencyBoundSeconds: 10_853 } }],
  ])('passes both auditors with %s', (_, options) => {
    const { signal } = expectAccepted(run({ ...options, layout: { ...options.layout, input } }));
    expect(signal.participant_count).toBe(4);
    expect(signal.reward_signals['a:general'].success_rate).toBeCloseTo(0.8, 1);
  });
});

describe('a router that exceeds a limit', () => {
  const rho = 'unsafe-none';

  it('is excluded if it signs a false share', () => {
    const { participants } = expectAccepted(run({ rho, forge: exceed('a:general', 'samples', 'false-share') }));
    expect(participants).toEqual(['router-1', 'router-2', 'router-3']);
  });

  it.each([
    ['a:general', 'samples'],
    ['b:general', 'latency_knot'],
    ['a:secagg.judge', 'quality_samples'],
    ['a:secagg.judge', 'samples'],
  ])('fails the audit if its proof for %s %s is included', (key, field) => {
    expect(auditChanged(run({ rho, forge: exceed(key, field, 'invalid-proof') }), {})).toEqual(both('bad_proof'));
  });

  it.each([
    ['a:general', 'samples'],
    ['a:secagg.judge', 'quality_samples'],
  ])('makes %s implausible without proofs', (key, field) => {
    const { implausible } = expectAccepted(run({ rho, proofs: false, forge: exceed(key, field) }));
    expect(implausible).toMatchObject([{ reason: 'out_of_range', key, field }]);
  });
});

describe('a policy with quotas', () => {
  const rho = 'unsafe-none';

  it('rejects a round with the fields of a policy without them', () => {
    const round = run({ quotas: true, proofs: false });
    const fields = buildSignedFields(createSignedLayout({ pairs: { models: MODELS, maxRequests: 50 } }));
    expect(auditChanged(round, { layout: { ...round.round.config.layout, fields } })).toEqual(both('policy'));
  });

  it.each(['samples', 'quality_samples'])('rejects a proof that exceeds the limit of %s', (field) => {
    const round = run({ quotas: true, rho, forge: exceed('a:general', field, 'invalid-proof') });
    expect(auditChanged(round, {})).toEqual(both('bad_proof'));
  });

  it.each([undefined, 20])('has the same fields in both implementations with a limit of %s scores', (maxScores) => {
    const sets = ['latency', 'quality', 'cost', 'speed'].reduce(
      (all, measure) => all.flatMap((set) => [set, [...set, measure]]),
      [['success']],
    );
    for (const measures of sets)
      for (const input of measures.includes('speed') ? (['requests'] as const) : (['requests', 'signals'] as const))
        for (const minimum of [undefined, { routers: 3, requests: 50 }])
          for (const units of [100, 333, 400, 12_800]) {
            const pairs = { models: MODELS, maxRequests: 50, minimum, quotas: true, maxScores };
            const options = { input, measures, latencyBoundSeconds: 7.777, pairs };
            const signed = { ...createSignedLayout(options), units_per_request: units };
            expect(deriveFields(signed, false)).toEqual(buildSignedFields(signed));
          }
  });
});

describe('a policy with a limit on scores', () => {
  const terms = { quotas: true, maxScores: 20, rho: 'unsafe-none' } as const;

  it.each([true, false])('accepts routers at every limit (proofs: %s)', (proofs) => {
    const { signal, implausible = [] } = expectAccepted(run({ ...terms, proofs }));
    expect([signal.participant_count, implausible]).toEqual([4, []]);
  });

  it('rejects a proof with one more score', () => {
    const round = run({ ...terms, forge: exceed('a:general', 'quality_samples', 'invalid-proof') });
    expect(auditChanged(round, {})).toEqual(both('bad_proof'));
  });

  it('finds one more score implausible without proofs', () => {
    const round = run({ ...terms, proofs: false, forge: exceed('a:general', 'quality_samples') });
    expect(expectAccepted(round).implausible).toMatchObject([{ reason: 'out_of_range', field: 'quality_samples' }]);
  });

  it.each([undefined, 21])('rejects a round whose limit is %s', (limit) => {
    const round = run({ ...terms, proofs: false });
    const { layout } = round.round.config;
    const fields = layout.fields.map(({ max_scores: signed, ...field }) =>
      signed && limit ? { ...field, max_scores: limit } : field,
    );
    expect(auditChanged(round, { layout: { ...layout, fields } })).toEqual(both('policy'));
  });
});

// An announcement that passes its own checks fails later, with `wrong_config`.
describe('a changed announcement', () => {
  const [proven, plain] = [run(), run({ proofs: false })];
  const { layout, privacy, verified_inputs: limits } = proven.round.config;
  const withLayout = (change: Partial<RoundLayout>): Partial<RoundConfig> => {
    const { keys, max_requests_per_pair: limit = 50, max_participants } = { ...layout, ...change };
    const total = change.max_requests_per_router ?? sumPairLimits(keys, limit);
    return {
      layout: { ...layout, word_bits: 48, max_requests_per_router: total, ...change },
      verified_inputs: { max_scored_per_router: total },
      max_participants,
    };
  };
  const withKeys = (count: number): Partial<RoundConfig> => {
    const added = Array.from({ length: count - layout.keys.length }, (_, i) => `j${1000 + i}:secagg.judge`);
    return withLayout({ keys: [...layout.keys, ...added] });
  };
  const withNoise = (change: Partial<RoundLayout>, numerator = 2 ** 50, denominator = 1): Partial<RoundConfig> => ({
    ...withLayout(change),
    privacy: { ...privacy, noise_variance_numerator: numerator, noise_variance_denominator: denominator },
  });

  it.each<[string, string, Partial<RoundConfig>]>([
    ['another limit', 'policy', withLayout({ max_requests_per_pair: 49 })],
    ['no limit', 'policy', { v: 3, ...withLayout({ max_requests_per_pair: undefined }) }],
    ['another total', 'policy', withLayout({ max_requests_per_router: 299 })],
    ['a missing pair', 'policy', withLayout({ keys: layout.keys.slice(0, -1) })],
    ['a replaced pair', 'policy', withLayout({ keys: [...layout.keys.slice(0, -1), 'c:general'] })],
    ['the latency of failures', 'policy', withLayout({ fields: buildSignedFields(createSignedLayout()) })],
    ['no proofs', 'policy', { verified_inputs: undefined }],
    ['a limit on scores', 'policy', { verified_inputs: { max_scored_per_router: 10 } }],
    ['a lattice suite', 'policy', { suite: 'rlwe-4096' }],
    ['768 keys', 'wrong_config', withKeys(768)],
    ['769 keys', 'policy', withKeys(769)],
    ['sums of 47 bits', 'wrong_config', withNoise({ max_participants: 200_000, word_bits: 47 })],
    ['sums that exceed the words', 'policy', withNoise({ max_participants: 200_000, word_bits: 46 })],
    ['sums of 48 bits', 'policy', withNoise({ max_participants: 210_000 })],
    ['too large a variance', 'policy', withNoise({}, 2 ** 50 + 1)],
    ['too large a numerator', 'policy', withNoise({}, 2 ** 52 + 1, 8)],
  ])('with %s is rejected as %s', (_, code, change) => {
    expect(auditChanged(proven, change)).toEqual(both(code));
  });

  // The comparison with this fleet's policy would reject these layouts first.
  it.each<[string, Partial<RoundLayout>]>([
    ['512', { keys: Array.from({ length: 513 }, (_, i) => `m${i}:general`) }],
    [
      '2^47',
      {
        fields: [layout.fields[0], { name: 'successes', scale: 2 ** 42, bound_units: 2 ** 42, centre_units: 2 ** 41 }],
      },
    ],
  ])('cannot be proven beyond the limit of %s', (limit, change) => {
    const config = { ...proven.round.config, ...withNoise(change, 0) };
    const variance = { numerator: 0, denominator: 1 };
    expect(findTermsProblem({ layout: config.layout, maxScored: 0, variance })).toContain(limit);
    expect(() => checkPairProofs({ proofs: true }, config)).toThrow(limit);
  });

  it('is rejected if it adds proofs', () => {
    expect(auditChanged(plain, { verified_inputs: limits })).toEqual(both('policy'));
  });

  it('is rejected if it is sampled', () => {
    const fields = buildSampledFields(createSignedLayout());
    const change = { layout: { ...layout, fields }, privacy: { ...privacy, sampling_ppm: 25_000 } };
    expect(auditChanged(plain, change)).toEqual(both('policy'));
  });

  it('is rejected if it has version 3', () => {
    const { fleet, transcript } = proven;
    const body = encodeCanonical({ ...(decodeCanonical(transcript.announcement.body) as object), v: 3 });
    const announcement = { ...transcript.announcement, body };
    expect(auditTwice(splitTranscript(fleet.authority.publicKey, { ...transcript, announcement }))).toEqual(
      both('invalid'),
    );
  });
});
