/** Checks that both auditors reach the same verdict on rounds with a minimum per measure. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { auditTranscript } from '@secagg/protocol';
import { splitTranscript } from '@secagg/protocol/internal/auditor/transcript-files';
import { type OpenedRound } from '@secagg/protocol/internal/core/result/audited-round';
import { publishedResult } from '@secagg/protocol/internal/core/result/published-result';
import { signDocument } from '@secagg/protocol/internal/core/wire/documents';
import { type RewardObservation, type RoundConfig, type Transcript, transcriptMessage } from '@secagg/schema';
import { decodeCanonical, encodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { buildSignedFields, createSignedLayout, type SignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { type PairMinimum } from '@secagg/schema/internal/layout/signed-pairs';
import { policyMessage } from '@secagg/schema/internal/messages/fleet';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { buildWatchKeys } from '@secagg/schema/internal/signal/watch-keys';
import { domainHash } from '../crypto.mjs';
import { parse } from '../messages.mjs';
import { applyMinimums, deriveMeasureThreshold, deriveThreshold } from '../presence.mjs';
import { deriveFields } from '../signed-layout.mjs';
import { auditTwice, getVerdict, revealWord, type RoundOptions, runRound } from './verified-rounds';

type Input = SignedLayout['input'];
type Supplied = 'latency' | 'quality' | 'cost' | 'speed';

const CAP = 60;
const MINIMUM = { routers: 3, requests: 40, measures: { latency: CAP, quality: CAP, cost: CAP, speed: CAP } };
const HIDING = { ...MINIMUM, hides_counts: true } as const;
/** The routers that supply each measure of a model. Only the first two routers use `rare`. */
const SUPPLIERS: Record<string, Record<Supplied, number[]>> = {
  lone: { latency: [1], quality: [1], cost: [1], speed: [1] },
  mixed: { latency: [0, 2], quality: [2], cost: [0, 3], speed: [] },
  rare: { latency: [0, 1], quality: [0, 1], cost: [0, 1], speed: [0, 1] },
  shared: { latency: [2, 3], quality: [0, 1], cost: [1, 2, 3], speed: [2, 3] },
};
const PAIRS = { models: Object.keys(SUPPLIERS), maxRequests: 100, minimum: MINIMUM, countsClipping: true };
const COMPARISON = { model: '["lone","shared"]', task: 'secagg.watch', success: true, quality: 1 };
const both = (verdict: string) => ({ first: verdict, second: verdict });
const listMeasures = (input: Input) => ['latency', 'quality', 'cost', ...(input === 'requests' ? ['speed'] : [])];

/** The latencies and costs exceed the bounds of a layout for signals, so the counts of clipped values are not zero. */
const listRows = (r: number) =>
  Object.entries(SUPPLIERS).flatMap(([model, { latency, quality, cost, speed }]) =>
    Array.from({ length: model === 'rare' && r > 1 ? 0 : 100 }, (_, i) => ({
      ...{ model, task: 'general', success: true },
      ...(latency.includes(r) && { latency_s: 120 }),
      ...(quality.includes(r) && i < CAP && { quality: 0.2 }),
      ...(cost.includes(r) && { tokens: 1000, cost_usd: 0.2 }),
      ...(speed.includes(r) && { output_tokens: 6000 }),
    })),
  );

interface Options extends Pick<RoundOptions, 'rho'> {
  readonly input: Input;
  readonly quotas?: boolean;
  readonly maxScores?: number;
  readonly minimum?: PairMinimum;
  readonly measures?: string[];
}

function run({ input, rho = 1, measures = listMeasures(input), ...limits }: Options) {
  const layout = createSignedLayout({ input, measures: ['success', ...measures], pairs: { ...PAIRS, ...limits } });
  const finished = runRound({
    rho,
    policy: { protocol_versions: [1, 5] },
    cluster: { verified_inputs: undefined, layout },
    plan: { keys: buildWatchKeys(['lone', 'shared']) },
    // Rows without a latency stand for a signal that omits it.
    encode: ({ config }, r) => accumulate(config.layout, [...listRows(r), COMPARISON] as RewardObservation[]).vector,
  });
  const { fleet, transcript } = finished;
  const result = publishedResult(auditTranscript(fleet.authority.publicKey, transcript) as OpenedRound);
  const audit = (changes: Partial<Transcript> = {}) =>
    auditTwice(splitTranscript(fleet.authority.publicKey, { ...transcript, ...changes }, result));
  const closed = result.withheld.flatMap(({ key, measure, reason }) =>
    reason === 'few_suppliers' && key.endsWith(':general') ? `${key.split(':')[0]} ${measure}` : [],
  );
  return { ...finished, result, closed, audit };
}

const CLOSED = {
  requests: ['lone quality_score', 'lone cost_efficiency', 'lone speed_p50', 'mixed quality_score', 'mixed speed_p50'],
  signals: ['lone avg_latency', 'lone quality_score', 'lone cost_efficiency', 'mixed quality_score'],
};

describe.each<[string, Options, string]>([
  ['requests', { input: 'requests' }, 'cost_knot'],
  ['a limit on scores', { input: 'requests', quotas: true, maxScores: CAP }, 'speed_knot'],
  ['signals', { input: 'signals', quotas: true }, 'latency_clipped'],
  ['hidden counts', { input: 'requests', quotas: true, maxScores: CAP, minimum: HIDING }, 'quality_samples'],
])('a round with %s', (_, options, closedField) => {
  const round = run(options);

  it('passes both auditors with open and closed measures', () => {
    expect(round.audit()).toEqual(both('accepted'));
    expect(round.closed).toEqual(CLOSED[options.input]);
    expect(round.result.withheld).toContainEqual({ key: 'rare:general', reason: 'few_routers' });
    expect(round.result.signal.reward_signals['shared:general'].quality_score).toBeCloseTo(0.2, 1);
  });

  it.each([
    ['lone', 'quality'],
    ['lone', closedField],
    ['rare', 'cost_presence'],
  ])('is rejected if every member reveals the %s %s', (model, field) => {
    expect(round.audit(revealWord(round, `${model}:general`, field))).toEqual(both('wrong_answer'));
  });

  it.each([
    ['rare', 'presence'],
    ['lone', 'cost_presence'],
  ])('may repeat the closed %s %s unless it is hidden', (model, field) => {
    const counts = transcriptMessage.decode(round.fleet.coordinator.presence(round.round.key));
    const verdict = options.minimum ? 'wrong_answer' : 'accepted';
    expect(round.audit(revealWord(round, `${model}:general`, field, counts))).toEqual(both(verdict));
  });

  it('is not replaced by its opening of the counts', () => {
    const counts = transcriptMessage.decode(round.fleet.coordinator.presence(round.round.key));
    expect(round.audit(counts)).toEqual(both('no_decision'));
  });
});

it.each<[string, Options]>([
  ['no noise', { input: 'requests', rho: 'unsafe-none' }],
  ['no optional measure', { input: 'requests', measures: ['latency'] }],
  ['no quality', { input: 'signals', measures: ['latency', 'cost'] }],
  ['neither quality nor noise', { input: 'signals', measures: ['latency', 'cost'], rho: 'unsafe-none' }],
])('accepts a round with %s', (_, options) => {
  expect(run(options).audit()).toEqual(both('accepted'));
});

describe('with changed terms', () => {
  const { fleet, round, transcript, audit } = run({ input: 'requests', measures: ['quality', 'cost'] });
  const { layout } = round.config;
  const withCaps = (measures?: object) => ({
    pair_minimum: { routers: 3, requests: 40, ...(measures && { measures }) },
  });
  const withoutCount = { fields: layout.fields.slice(0, -1) };

  it.each<[string, Partial<RoundConfig['layout']>]>([
    ['a lower cap', withCaps({ quality: CAP, cost: CAP - 1 })],
    ['no minimum for cost', { ...withCaps({ quality: CAP }), ...withoutCount }],
    ['no minimum per measure', { ...withCaps(), fields: layout.fields.slice(0, -2) }],
  ])('rejects an announcement with %s', (_, changes) => {
    const config = { ...round.config, layout: { ...layout, ...changes } };
    const { secretKey } = fleet.coordinator.context.identity;
    expect(audit({ announcement: signDocument(roundConfigMessage, 'local', config, secretKey) })).toEqual(
      both('policy'),
    );
  });

  it.each<[string, object]>([
    ['a cap but no count', withoutCount],
    ['a count but no cap', withCaps({ quality: CAP })],
  ])('finds an announcement with %s invalid', (_, changes) => {
    const config = decodeCanonical(transcript.announcement.body) as RoundConfig;
    const body = encodeCanonical({ ...config, layout: { ...config.layout, ...changes } });
    expect(audit({ announcement: { ...transcript.announcement, body } })).toEqual(both('invalid'));
  });

  it.each<[string, object, string]>([
    ['a cap for each measure', withCaps({ quality: 1, cost: 100 }), 'accepted'],
    ['a missing cap', withCaps({ quality: CAP }), 'invalid'],
    ['a cap for the latency of requests', withCaps({ latency: CAP, quality: CAP, cost: CAP }), 'invalid'],
    ['a cap above the limit', withCaps({ quality: CAP, cost: 101 }), 'invalid'],
    [
      'counts that are not hidden',
      { pair_minimum: { ...MINIMUM, measures: { quality: CAP, cost: CAP }, hides_counts: false } },
      'invalid',
    ],
    ['clipping for requests', { counts_clipping: true }, 'invalid'],
  ])('reaches the same verdict on a policy with %s', (_, changes, verdict) => {
    const { pair_minimum: minimum, ...others } = changes as { pair_minimum?: object };
    const [cluster] = fleet.view.policy.clusters;
    const signed = { ...cluster.layout, pairs: { ...cluster.layout?.pairs, ...(minimum && { minimum }), ...others } };
    const policy = decodeCanonical(transcript.policy.body) as { clusters: object[] };
    const body = encodeCanonical({ ...policy, clusters: [{ ...policy.clusters[0], layout: signed }] });
    const first = getVerdict(() => policyMessage.decode(body));
    expect({ first, second: getVerdict(() => parse('policy', Buffer.from(body), 'policy')) }).toEqual(both(verdict));
  });
});

it.each(['requests', 'signals'] as const)('derives the same fields for every choice of measures with %s', (input) => {
  const sets = listMeasures(input).reduce((all, name) => all.flatMap((set) => [set, [...set, name]]), [['success']]);
  const limits = [{}, { quotas: true }, ...[250, 501].map((maxScores) => ({ quotas: true, maxScores }))];
  for (const measures of sets)
    for (const limit of [...limits, { minimum: undefined }])
      for (const units of [100, 333, 12_800]) {
        const pairs = { ...PAIRS, maxRequests: 2500, ...limit };
        const signed = { ...createSignedLayout({ input, measures, pairs }), units_per_request: units };
        expect(deriveFields(signed, false)).toEqual(buildSignedFields(signed));
      }
});

describe('vectors/measures.json', () => {
  const file = JSON.parse(readFileSync(join(__dirname, '../../../../vectors/measures.json'), 'utf8'));

  it('has the hash of the opening of the counts', () => {
    const hash = domainHash('counts-decision', Buffer.from(file.decision_hash, 'hex'));
    expect(hash.toString('hex')).toBe(file.counts_hash);
  });

  it.each([...file.cases.keys()])('has the fields, thresholds and published sum in case %s', (index) => {
    const { policy_layout: signed, layout, size, variance, thresholds, sums, revealed, published } = file.cases[index];
    const privacy = { noise_variance_numerator: variance.numerator, noise_variance_denominator: variance.denominator };
    const config = { layout, privacy };
    expect(deriveFields(signed, false)).toEqual(layout.fields);
    const derived = Object.keys(layout.pair_minimum.measures).map((name) => [
      name,
      Number(deriveMeasureThreshold(config, size, name)),
    ]);
    expect(thresholds).toEqual({ presence: Number(deriveThreshold(config, size)), ...Object.fromEntries(derived) });
    const masked = sums.map((sum: number, i: number) => (revealed[i] === '1' ? sum : 2 ** 40));
    expect(applyMinimums(config, size, masked, [Array.from(revealed, BigInt)])).toEqual(published);
  });

  it.each([...file.cases.keys()])('rejects a piece that reveals any further word in case %s', (index) => {
    const { layout, size, variance, sums, revealed } = file.cases[index];
    const privacy = { noise_variance_numerator: variance.numerator, noise_variance_denominator: variance.denominator };
    for (const { index: i } of revealed.matchAll(/0/g)) {
      const piece = Array.from(revealed, BigInt).with(i, 1n);
      expect(() => applyMinimums({ layout, privacy }, size, sums, [piece])).toThrow('a piece reveals the closed');
    }
  });
});
