/** Generates the test vectors of docs/design/protocol.md, "Carried totals". */
import { type FieldSpec, type RoundConfig } from '@secagg/schema';
import { carryTotals, splitTotals } from '@secagg/schema/internal/layout/carried-totals';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { requestNorm } from '@secagg/schema/internal/layout/request-norm';
import { buildSignedFields, createSignedLayout, type SignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { listSpanStarts } from '@secagg/schema/internal/layout/spans';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { type Hex, type VectorFile } from './formats';

const MODELS = ['both', 'none', 'requests', 'scores', 'small'];
const LIMIT = 12;
const MINIMUM = { routers: 3, requests: 9, measures: { latency: 4, quality: 5, cost: 6, speed: 7 } };
const PAIRS = { models: MODELS, maxRequests: LIMIT, minimum: MINIMUM, quotas: true, carry: true };
const ALL_MEASURES = ['success', 'latency', 'quality', 'cost', 'speed'];
const ROUTER = 'router-1';
const ROUNDS = [
  { round: 3, start_ms: 1000 },
  { round: 4, start_ms: 2000, without: [ROUTER] },
  { round: 6, start_ms: 3000, without: ['router-2'] },
];
/** The number of each model's requests in the three earlier periods and in the announced one. */
const REQUESTS: Record<string, number[]> = {
  both: [11, 9, 7, 5],
  none: [3, 3, 3, 4],
  requests: [6, 1, 8, 3],
  scores: [12, 5, 10, 3],
  small: [1, 2, 0, 2],
};

interface Period {
  readonly totals: readonly number[];
  readonly is_rounded: boolean;
}

interface CarriedCase {
  readonly policy_layout: SignedLayout;
  readonly request_norm: number;
  readonly announcement: Hex;
  readonly span_starts: ReturnType<typeof listSpanStarts>;
  readonly router: string;
  readonly periods: readonly Period[];
  readonly vector: readonly number[];
}

function createAnnouncement({ input, pairs }: SignedLayout, fields: FieldSpec[]): RoundConfig {
  const keys = MODELS.map((model) => `${model}:general`);
  const limits = { max_requests_per_pair: LIMIT, max_requests_per_router: keys.length * LIMIT };
  const scored = Number(fields.some(({ name }) => name === 'quality'));
  const spans = [
    { key: 0, requests: 3, scores: 3 * scored },
    { key: 2, requests: 3, scores: 0 },
    { key: 3, requests: 1 - scored, scores: 3 * scored },
    { key: 4, requests: 1, scores: 3 * scored },
  ];
  const noise = { noise_variance_numerator: 10 ** 10, noise_variance_denominator: 1 };
  const config = {
    ...{ v: 5, fleet: 'fleet-1', cluster: 'c0ffee00c0ffee00', round: 7, coordinator: 'coordinator', suite: 'pad' },
    ...{ start_ms: 4000, round_time_ms: 5000, send_from_ms: 5100, deadline_ms: 5900 },
    ...{ epoch: 1, epoch_hash: new Uint8Array(32).fill(0x11), policy_version: 1, roster_version: 1 },
    ...{ groups: 1, combination: 'sum', min_participants_per_group: 6, max_participants: 6 },
    carried: { rounds: ROUNDS, keys: spans },
    layout: {
      version: 2,
      input,
      keys,
      fields,
      pair_minimum: pairs?.minimum,
      ...limits,
      max_participants: 6,
      word_bits: 48,
    },
    privacy: {
      unit: 'request',
      clip_norm: requestNorm({ fields }),
      ...noise,
      assumed_colluders: 1,
      delta_inverse: 1e6,
    },
    verified_inputs: { max_scored_per_router: limits.max_requests_per_router },
  };
  return config as unknown as RoundConfig;
}

const listRows = (period: number, maxScores: number) =>
  MODELS.flatMap((model) =>
    Array.from({ length: REQUESTS[model][period] }, (_, i) => ({
      ...{ model, task: 'general', success: (i + period) % 4 > 0, latency_s: 0.3 + 1.7 * i + period },
      ...{ tokens: 900, cost_usd: 0.001 * (i + period), output_tokens: 200 + 50 * i },
      ...(i < maxScores && i % 5 !== 1 && { quality: ((3 * i + period) % 8) / 7 }),
    })),
  );

/** @param roundedPeriod the index of the period that has a signal with a rounded rate */
function buildCase(options: Parameters<typeof createSignedLayout>[0], roundedPeriod?: number): CarriedCase {
  const signed = createSignedLayout(options);
  const config = createAnnouncement(signed, buildSignedFields(signed));
  const { layout } = config;
  const periods = [0, 1, 2, 3].map((period) => ({
    totals: accumulate(layout, listRows(period, signed.pairs?.max_scores ?? LIMIT)).vector,
    isRounded: period === roundedPeriod,
  }));
  const vector = periods[3].totals.slice();
  const getRetained = (round: number) => {
    const index = ROUNDS.findIndex((entry) => entry.round === round);
    return splitTotals(layout, ROUNDS[index].start_ms, periods[index]);
  };
  carryTotals(config, vector, periods[3], { router: ROUTER, getRetained });
  return {
    policy_layout: signed,
    request_norm: requestNorm(layout),
    announcement: Buffer.from(roundConfigMessage.encode(config)).toString('hex'),
    span_starts: listSpanStarts(config),
    router: ROUTER,
    periods: periods.map(({ totals, isRounded }) => ({ totals: [...totals], is_rounded: isRounded })),
    vector: [...vector],
  };
}

export const generateCarriedVectors = (): VectorFile<CarriedCase> => ({
  about:
    'docs/design/protocol.md, "Carried totals". `announcement` is the body of a round-config, and `span_starts` has the ' +
    'start of each value that it carries. `periods` has the totals of `router` for each entry of `carried.rounds`, and ' +
    'then for the announced period. `vector` is what that router sends, before noise',
  cases: [
    buildCase({ measures: ALL_MEASURES, pairs: { ...PAIRS, maxScores: 5 } }),
    buildCase({ measures: ['success', 'quality'], pairs: PAIRS }),
    buildCase({ measures: ['success', 'latency'], pairs: PAIRS }),
    buildCase({ input: 'signals', pairs: { ...PAIRS, countsClipping: true } }),
    buildCase({ input: 'signals', pairs: PAIRS }, 0),
  ],
});
