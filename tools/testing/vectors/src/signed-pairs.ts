/** Generates the test vectors of docs/design/verified-inputs.md, "The statement for signed pairs". */
import { type InputTerms } from '@secagg/crypto/internal/verified-inputs/bounds';
import { listRanges } from '@secagg/crypto/internal/verified-inputs/pair-ranges';
import { verifiedWordBits } from '@secagg/crypto/internal/verified-inputs/terms';
import { type RoundLayout } from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { buildSignedFields, createSignedLayout, type SignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { type PairMinimum, sumPairLimits } from '@secagg/schema/internal/layout/signed-pairs';
import { buildWatchKeys } from '@secagg/schema/internal/signal/watch-keys';
import { type RoundFields } from './formats';
import { CASE_NAMES, caseContext, type ProofCase, proveCase } from './verified-inputs';

const LIMIT = 2500;
const STD_DEV = 1000;
const PER_MEASURE = { routers: 3, requests: 1, measures: { latency: 1, quality: 20, cost: 30, speed: 40 } };
const ROWS = [
  {
    model: 'm',
    task: 'general',
    success: true,
    latency_s: 1.3,
    quality: 0.8,
    cost_usd: 0.002,
    tokens: 1000,
    output_tokens: 120,
  },
  { model: 'm', task: 'general', success: false, latency_s: 30 },
  { model: '["m","n"]', task: 'secagg.watch', success: true, latency_s: 0, quality: 1 },
];

interface StatementCase {
  readonly policy_layout: SignedLayout;
  readonly layout: RoundLayout;
  readonly max_scored_per_router: number;
  readonly variance: InputTerms['variance'];
  readonly ranges: ReturnType<typeof listRanges>;
  readonly cases: readonly ProofCase[];
}

interface StatementOptions {
  readonly minimum?: PairMinimum;
  readonly measures?: readonly string[];
  readonly quotas?: boolean;
  readonly maxScores?: number;
  readonly countsClipping?: boolean;
}

function buildStatement(
  input: SignedLayout['input'],
  { minimum, measures, ...limitOptions }: StatementOptions = {},
): StatementCase {
  const signed = createSignedLayout({
    input,
    measures,
    pairs: { models: ['m'], maxRequests: LIMIT, minimum, ...limitOptions },
  });
  const keys = [...buildWatchKeys(['m', 'n']), 'm:general'];
  const total = sumPairLimits(keys, LIMIT);
  const limits = { max_requests_per_router: total, max_requests_per_pair: LIMIT, max_participants: 8 };
  const shape = {
    keys,
    fields: buildSignedFields(signed),
    input,
    ...limits,
    ...(signed.version && { version: signed.version }),
    ...(minimum && { pair_minimum: signed.pairs?.minimum }),
  };
  const terms = { layout: shape, maxScored: total, variance: { numerator: 2 * STD_DEV ** 2 - 1, denominator: 2 } };
  const layout = { ...shape, word_bits: verifiedWordBits(terms) };
  const { vector } = accumulate(layout, ROWS);
  const noise = vector.map((_, i) => ((i * 733) % (2 * STD_DEV)) - STD_DEV);
  const negated = vector.map((value) => 0 - value);
  return {
    policy_layout: signed,
    layout,
    max_scored_per_router: total,
    variance: terms.variance,
    ranges: listRanges(layout, 10 * STD_DEV),
    cases: CASE_NAMES.map((name) =>
      name === 'valid'
        ? proveCase(terms, name, vector, noise)
        : proveCase(terms, name, negated, new Float64Array(noise.length)),
    ),
  };
}

interface SignedPairVectors extends RoundFields {
  readonly about: string;
  readonly router: string;
  readonly pieces: readonly number[];
  readonly statements: readonly StatementCase[];
}

export const generateSignedPairVectors = (): SignedPairVectors => ({
  about:
    'docs/design/verified-inputs.md, "The statement for signed pairs", for a 2-of-3 committee. `ranges` lists the ' +
    'forms of each key, whose `terms` are pairs of a field index and a coefficient. `word_bits` is b_min. `cases` ' +
    'have the format of verified-inputs.json',
  ...caseContext,
  statements: [
    buildStatement('requests'),
    buildStatement('signals'),
    buildStatement('requests', { minimum: { routers: 3, requests: 1 } }),
    buildStatement('requests', { measures: ['success', 'speed'] }),
    buildStatement('signals', { minimum: { routers: 3, requests: 1 }, quotas: true }),
    buildStatement('requests', { measures: ['success', 'quality'], quotas: true, maxScores: 1 }),
    buildStatement('requests', { measures: ['success', 'quality', 'speed'], minimum: PER_MEASURE }),
    buildStatement('signals', { minimum: PER_MEASURE, quotas: true, countsClipping: true }),
  ],
});
