/** Generates the test vectors of docs/design/protocol.md, "A minimum per measure" and "The sequence of openings". */
import { applyMinimums, getOpening, getOpeningHash } from '@secagg/protocol/internal/core/round/openings';
import { getMeasureThreshold, getPresenceThreshold } from '@secagg/protocol/internal/core/round/pair-minimum';
import { type RoundConfig, type RoundLayout } from '@secagg/schema';
import { findPresence, locateGatedMeasures } from '@secagg/schema/internal/layout/presence';
import { requestNorm } from '@secagg/schema/internal/layout/request-norm';
import { buildSignedFields, createSignedLayout, type SignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { sumPairLimits } from '@secagg/schema/internal/layout/signed-pairs';
import { buildWatchKeys } from '@secagg/schema/internal/signal/watch-keys';
import { type Hex, type VectorFile } from './formats';

const DECISION_HASH = Uint8Array.from({ length: 32 }, (_, i) => i);
const MODELS = ['closed', 'lone', 'mixed', 'open'];
const LIMIT = 2500;
const SIZE = 6;
const ALL_MEASURES = ['success', 'latency', 'quality', 'cost', 'speed'];
const MINIMUM = { routers: 3, requests: 400, measures: { latency: 130, quality: 100, cost: 110, speed: 120 } };
const PAIRS = { models: MODELS, maxRequests: LIMIT, minimum: MINIMUM };
const HIDDEN_PAIRS = { ...PAIRS, quotas: true, minimum: { ...MINIMUM, hides_counts: true } } as const;

interface MeasureCase {
  readonly policy_layout: SignedLayout;
  readonly layout: RoundLayout;
  readonly request_norm: number;
  readonly size: number;
  readonly variance: { readonly numerator: number; readonly denominator: number };
  readonly thresholds: Readonly<Record<string, number>>;
  readonly sums: readonly number[];
  readonly revealed: string;
  readonly published: readonly number[];
}

/** Builds a sum in which every count either equals its threshold or exceeds it by one unit. */
function buildCase(options: Parameters<typeof createSignedLayout>[0], numerator: number, denominator = 1): MeasureCase {
  const signed = createSignedLayout(options);
  const minimum = signed.pairs?.minimum ?? MINIMUM;
  const keys = [...buildWatchKeys(['a', 'b']), ...MODELS.map((model) => `${model}:general`)];
  const fields = buildSignedFields(signed);
  const limits = { max_requests_per_router: sumPairLimits(keys, LIMIT), max_requests_per_pair: LIMIT };
  const layout: RoundLayout = {
    ...{ keys, fields, input: signed.input, version: 2, pair_minimum: minimum },
    ...{ ...limits, max_participants: SIZE, word_bits: 48 },
  };
  const variance = { numerator, denominator };
  const sums = Float64Array.from({ length: keys.length * fields.length }, (_, i) => (i % 2 ? i : -1 - i));
  const setCount = (f: number, threshold: number, openModels: readonly string[]): number => {
    for (const model of MODELS)
      sums[keys.indexOf(`${model}:general`) * fields.length + f] = threshold + Number(openModels.includes(model));
    return threshold;
  };
  const offset = findPresence(fields);
  const presence = getPresenceThreshold(minimum, fields[offset].scale, variance, SIZE);
  const thresholds: Record<string, number> = { presence: setCount(offset, presence, ['lone', 'mixed', 'open']) };
  for (const [m, { name, presence: f }] of locateGatedMeasures(fields).entries()) {
    const threshold = getMeasureThreshold(minimum.measures?.[name] ?? NaN, fields[f].scale, variance, SIZE);
    thresholds[name] = setCount(f, threshold, ['closed', 'open', ...(m === 1 ? ['mixed'] : [])]);
  }
  const published = sums.slice();
  const privacy = { noise_variance_numerator: numerator, noise_variance_denominator: denominator };
  applyMinimums({ layout, privacy }, SIZE, published);
  const round = { config: { layout, privacy } as RoundConfig };
  const { revealed = [] } = getOpening(round, { hash: DECISION_HASH }, 2, { size: SIZE, values: sums });
  return {
    ...{ policy_layout: signed, layout, request_norm: requestNorm(layout), size: SIZE, variance, thresholds },
    ...{ sums: [...sums], revealed: revealed.join(''), published: [...published] },
  };
}

interface MeasureVectors extends VectorFile<MeasureCase> {
  readonly decision_hash: Hex;
  readonly counts_hash: Hex;
}

export const generateMeasureVectors = (): MeasureVectors => ({
  about:
    'docs/design/protocol.md, "A minimum per measure" and "The sequence of openings". `thresholds` has the largest ' +
    'sum that leaves a pair or a measure closed, for `size` contributions. `sums` is a fully decrypted, centred sum, ' +
    '`revealed` has a 1 for each word that the last opening reveals, ' +
    'and `published` is that sum as the last transcript contains it',
  decision_hash: Buffer.from(DECISION_HASH).toString('hex'),
  counts_hash: Buffer.from(getOpeningHash(DECISION_HASH, 'counts')).toString('hex'),
  cases: [
    buildCase({ measures: ALL_MEASURES, pairs: { ...PAIRS, quotas: true, maxScores: 250 } }, 91_539_393_939, 3),
    buildCase({ measures: ALL_MEASURES, pairs: PAIRS }, 0),
    buildCase({ measures: ['success', 'quality'], pairs: { ...PAIRS, quotas: true, maxScores: 501 } }, 1_000_001),
    buildCase({ input: 'signals', pairs: { ...PAIRS, quotas: true, countsClipping: true } }, 2 ** 52 - 1, 65_536),
    buildCase({ measures: ALL_MEASURES, pairs: { ...HIDDEN_PAIRS, maxScores: 250 } }, 91_539_393_939, 3),
    buildCase({ input: 'signals', pairs: { ...HIDDEN_PAIRS, countsClipping: true } }, 0),
  ],
});
