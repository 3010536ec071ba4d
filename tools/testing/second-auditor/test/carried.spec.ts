/** Checks that both auditors reach the same verdict on rounds that carry totals, and that scaled spans can be proven. */
import { auditTranscript } from '@secagg/protocol';
import { splitTranscript } from '@secagg/protocol/internal/auditor/transcript-files';
import { type OpenedRound } from '@secagg/protocol/internal/core/result/audited-round';
import { publishedResult } from '@secagg/protocol/internal/core/result/published-result';
import { signDocument } from '@secagg/protocol/internal/core/wire/documents';
import { type ClusterPolicy, type RoundConfig } from '@secagg/schema';
import { decodeCanonical, encodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import { carryTotals, type PeriodTotals, splitTotals } from '@secagg/schema/internal/layout/carried-totals';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { sumRequestTotals } from '@secagg/schema/internal/layout/encode-totals';
import { requestNorm } from '@secagg/schema/internal/layout/request-norm';
import { encodeAndReport } from '@secagg/schema/internal/layout/signal-report';
import { buildSignedFields, createSignedLayout, type SignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { type Carried } from '@secagg/schema/internal/messages/carried';
import { policyMessage } from '@secagg/schema/internal/messages/fleet';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { sumRequestSignal } from '@secagg/schema/internal/signal/totals';
import { buildWatchKeys } from '@secagg/schema/internal/signal/watch-keys';
import { UnsafeDraw } from '@secagg/test-support/random';
import { deriveCarryingNorm } from '../carried.mjs';
import { parse } from '../messages.mjs';
import { deriveFields } from '../signed-layout.mjs';
import { auditTwice, getVerdict, now, random as randomBytes, type RoundOptions, runRound } from './verified-rounds';

type Input = SignedLayout['input'];
type Period = PeriodTotals & { readonly vector: Float64Array };

const LIMIT = 13;
const MODELS = ['a', 'b', 'c', 'd', 'e', 'f'];
const MINIMUM = { routers: 2, requests: 2, measures: { latency: 1, quality: 1, cost: 1, speed: 1 } };
const PAIRS = { models: MODELS, maxRequests: LIMIT, minimum: MINIMUM, quotas: true, carry: true, countsClipping: true };
const WATCHED = buildWatchKeys(['a', 'b']);
const ROUND = 9;
const ROUNDS = [2, 5].map((round) => ({ round, start_ms: now - 100_000 / round })) as Carried['rounds'];
const SPANS = [
  [2, 2],
  [2, 0],
  [0, 2],
  [1, 2],
  [1, 1],
  [2, 2],
];
const CARRIED = {
  rounds: ROUNDS,
  keys: SPANS.map(([requests, scores], k) => ({ key: WATCHED.length + k, requests, scores })),
};
const both = (verdict: string) => ({ first: verdict, second: verdict });
const listMeasures = (input: Input) => ['latency', 'quality', 'cost', ...(input === 'requests' ? ['speed'] : [])];

/** Every request has every measure, so the proof's inequalities are tight. The last model's values are at their bounds. */
function drawRequests({ layout }: RoundConfig, random: UnsafeDraw, maxScores: number): Period {
  const rows = MODELS.flatMap((model) =>
    Array.from({ length: 5 + random.below(LIMIT - 4) }, (_, i) => {
      const drawValue = (): number => (model === 'f' ? 1e6 : 2 ** (random.below(100) / 10));
      const values = { latency_s: drawValue() / 8, cost_usd: drawValue() / 1e5, output_tokens: 200 * random.below(50) };
      const quality = i < maxScores ? Math.min(1, drawValue() / 500) : undefined;
      return { model, task: 'general', success: true, tokens: 1000, ...values, quality };
    }),
  );
  const { vector } = accumulate(layout, rows);
  return { vector, totals: vector.slice(), isRounded: false };
}

/** A signal can exceed the limit in a single period, and its totals are not integers. */
function drawSignal(config: RoundConfig, random: UnsafeDraw): Period {
  const entries = MODELS.map((model) => {
    const [requests, share] = [3 + random.below(2 * LIMIT), model === 'f' ? 1 : random.below(97) / 97];
    const means = { success_rate: 1, avg_latency: 60 * share, quality_score: share, cost_efficiency: 1e-4 * share };
    const counts = { total_samples: requests, quality_samples: requests, cost_samples: requests };
    return [`${model}:general`, { ...means, ...counts, latency_clipped: model === 'f' ? requests : 0 }] as const;
  });
  const bounds = { latency_s: 60, cost_usd_per_token: 1e-4 };
  const signal = sumRequestSignal({ reward_signals: Object.fromEntries(entries), request_bounds: bounds });
  const { vector } = encodeAndReport(config, signal, randomBytes);
  return { vector, totals: sumRequestTotals(config.layout, signal), isRounded: false };
}

interface Options extends Pick<RoundOptions, 'rho'> {
  readonly input: Input;
  readonly maxScores?: number;
  readonly cluster?: Partial<ClusterPolicy>;
}

function run({ input, maxScores, rho = 1, cluster }: Options) {
  const measures = ['success', ...listMeasures(input)];
  const layout = createSignedLayout({ input, measures, pairs: { ...PAIRS, maxScores } });
  const random = new UnsafeDraw(input);
  const vectors: Float64Array[] = [];
  const finished = runRound({
    rho,
    previousRound: ROUND - 1,
    policy: { protocol_versions: [1, 5] },
    cluster: { verified_inputs: undefined, layout, periods: { min_ms: 1000 }, ...cluster },
    plan: { keys: WATCHED, startMs: now - 1000, carried: CARRIED, minParticipantsPerGroup: 4 },
    encode: ({ config }) => {
      const draw = () =>
        input === 'signals' ? drawSignal(config, random) : drawRequests(config, random, maxScores ?? LIMIT);
      const retained = new Map(
        ROUNDS.map((entry) => [+entry.round, splitTotals(config.layout, entry.start_ms, draw())]),
      );
      const own = draw();
      const { vector } = own;
      carryTotals(config, vector, own, { router: '', getRetained: (round) => retained.get(round) });
      vectors.push(vector.slice());
      return vector;
    },
  });
  const { fleet, round, transcript } = finished;
  const opened = auditTranscript(fleet.authority.publicKey, transcript) as OpenedRound;
  const result = publishedResult(opened);
  const audit = (announcement = transcript.announcement) =>
    auditTwice(splitTranscript(fleet.authority.publicKey, { ...transcript, announcement }, result));
  const sign = (changes: Partial<RoundConfig>) =>
    signDocument(
      roundConfigMessage,
      'local',
      { ...round.config, ...changes },
      fleet.coordinator.context.identity.secretKey,
    );
  return { ...finished, sums: opened.sums[0].values, result, vectors, audit, sign };
}

// Without noise, the proof has the least room for the rounding of each scaled knot.
describe.each<Options>([
  { input: 'requests', rho: 'unsafe-none' },
  { input: 'signals', rho: 'unsafe-none' },
  { input: 'requests', maxScores: 7 },
])('a round with %j', (options) => {
  it('passes both auditors with every scaled vector', () => {
    const { audit, result, sums, vectors, round } = run(options);
    const { fields } = round.config.layout;
    expect(vectors.some((vector) => vector[WATCHED.length * fields.length] === LIMIT * fields[0].scale)).toBe(true);
    expect(result.signal.participant_count).toBe(4);
    expect(audit()).toEqual(both('accepted'));
    if (options.rho) expect(sums).toEqual(sums.map((_, i) => vectors.reduce((sum, vector) => sum + vector[i], 0)));
  });
});

describe('with changed terms', () => {
  const { fleet, round, transcript, audit, sign } = run({ input: 'requests' });
  const { layout, privacy } = round.config;
  const [earlier, later] = ROUNDS;
  const omit = (...without: string[]) =>
    ({ carried: { ...CARRIED, rounds: [earlier, { ...later, without }] } }) as Partial<RoundConfig>;
  const withSpan = (changes: object) => ({ carried: { ...CARRIED, keys: [{ ...CARRIED.keys[0], ...changes }] } });
  const withRound = (changes: object) => ({ carried: { ...CARRIED, rounds: [earlier, { ...later, ...changes }] } });
  const unmarked = { ...layout, fields: layout.fields.map(({ carries: _, ...field }) => field) };

  it.each<[string, Partial<RoundConfig>]>([
    ['half of the routers in a carried round', omit('x', 'y')],
    ['the norm of one attempt', { privacy: { ...privacy, clip_norm: requestNorm(unmarked) } }],
    ['one unit less than the norm', { privacy: { ...privacy, clip_norm: privacy.clip_norm - 1 } }],
    ['fields that do not carry', { layout: unmarked, carried: undefined }],
  ])('rejects an announcement with %s', (_, changes) => {
    expect(audit(sign(changes))).toEqual(both('policy'));
  });

  it('lets one of four routers omit a round', () => {
    // The announcement passes, and the contributions then belong to another.
    expect(audit(sign(omit('x')))).toEqual(audit(sign({ deadline_ms: round.config.deadline_ms + 1 })));
    expect(audit(sign(omit('x'))).second).not.toBe('policy');
  });

  it('lets no router omit a round if the policy requires all', () => {
    const strict = run({ input: 'signals', cluster: { min_participants_per_group: 4 } });
    expect(strict.audit(strict.sign(omit('x')))).toEqual(both('policy'));
  });

  it.each<[string, object]>([
    ['no start', { start_ms: undefined }],
    ['no field that carries', { layout: unmarked }],
    [
      'another field that carries',
      { layout: { ...layout, fields: layout.fields.map((f) => ({ ...f, carries: true })) } },
    ],
    ['its own round', withRound({ round: ROUND })],
    ['its own period', withRound({ start_ms: round.config.start_ms })],
    ['a repeated round', withRound(earlier)],
    ['no router in without', omit()],
    ['a router twice in without', omit('x', 'x')],
    ['a watched pair', withSpan({ key: 0 })],
    ['an unknown key', withSpan({ key: layout.keys.length })],
    ['a repeated key', { carried: { ...CARRIED, keys: [CARRIED.keys[0], CARRIED.keys[0]] } }],
    ['an empty span', withSpan({ requests: 0, scores: 0 })],
    ['too many requests', withSpan({ requests: 3, scores: 0 })],
    ['too many scores', withSpan({ scores: 3 })],
    ['fewer scores than requests', withSpan({ scores: 1 })],
  ])('finds an announcement with %s invalid', (_, changes) => {
    const config = { ...(decodeCanonical(transcript.announcement.body) as object), ...changes };
    const body = encodeCanonical(Object.fromEntries(Object.entries(config).filter(([, value]) => value !== undefined)));
    expect(audit({ ...transcript.announcement, body })).toEqual(both('invalid'));
  });

  it.each([
    ['nothing', 'accepted'],
    ['quota', 'invalid'],
    ['measures', 'invalid'],
    ['periods', 'invalid'],
  ])('reaches the same verdict on a policy that lacks %s', (member, verdict) => {
    const text = JSON.stringify(fleet.view.policy, (name, value: unknown) =>
      name === member && !Array.isArray(value) ? undefined : value,
    );
    const body = encodeCanonical(JSON.parse(text) as object);
    const first = getVerdict(() => policyMessage.decode(body));
    expect({ first, second: getVerdict(() => parse('policy', Buffer.from(body), 'policy')) }).toEqual(both(verdict));
  });
});

it.each(['requests', 'signals'] as const)('derives the same norm for every choice of measures with %s', (input) => {
  const sets = listMeasures(input).reduce((all, name) => all.flatMap((set) => [set, [...set, name]]), [['success']]);
  for (const measures of sets)
    for (const maxScores of [undefined, 250, 501])
      for (const units of [100, 333, 12_800]) {
        const pairs = { ...PAIRS, maxRequests: 2500, maxScores };
        const signed = { ...createSignedLayout({ input, measures, pairs }), units_per_request: units };
        const fields = buildSignedFields(signed);
        expect(deriveFields(signed, false)).toEqual(fields);
        expect(Number(deriveCarryingNorm(fields))).toBe(requestNorm({ fields }));
      }
});
