/** Describes what a pooled signal does not state about each model–task pair. */
import * as z from 'zod';
import { SIGNAL_MEASURES, type SignalMeasure } from '../signal/measures';
import { type DecodedSums, type DecodeOptions, type Mean } from './decode';
import { findEntry, readDisplayedValue } from './displayed-values';
import { getDenominator } from './fields';
import { decodeDistribution, modelProfileSchema } from './model-profiles';
import { addRounds, decodeTotals, type PoolableRound, readKnotTotals } from './pool-rounds';
import { isClosed, listClosedMeasures } from './presence';
import { presentResult } from './present-result';
import { listMissingRounds } from './spans';
import { computeTotalErrors } from './total-errors';

export const pairProfileSchema = z.object({
  rounds: z.int().describe('The number of pooled rounds whose requests are in the values, including carried ones.'),
  missing_rounds: z
    .array(z.int())
    .optional()
    .describe('The other pooled rounds, latest first. Absent if there are none.'),
  measure_rounds: z
    .record(z.string(), z.int())
    .optional()
    .describe('For each measure that includes fewer pooled rounds than `rounds`, their number.'),
  total_errors: z
    .record(z.string(), z.number())
    .optional()
    .describe(
      'The standard error of each value, for comparing the models of a task. It covers noise, sampling error and rare requests that the noise may hide. A value with too few requests has none.',
    ),
  latency_distribution: modelProfileSchema.shape.latency_distribution,
  single_rounds: z
    .record(z.string(), z.int())
    .optional()
    .describe('For each mean that the pooled signal withholds, a round that publishes it on its own, if one is found.'),
});
type PairProfile = z.infer<typeof pairProfileSchema>;

type PooledResult = DecodedSums & { readonly privacy: { readonly unit: string } };

/** A round in which a pair was decrypted, and the pair's index in that round's catalogue. */
interface OpenRound {
  readonly round: PoolableRound;
  readonly index: number;
}

/** A round is not worth decoding unless a count of the measure reaches this many standard errors. */
const MIN_COUNT_ERRORS = 3;

/**
 * Lists the pairs that have a value in the pooled result or in a single round.
 * @param result the output of `presentResult` for `rounds`
 * @param rounds poolable rounds, latest first
 */
export function profilePairs(
  result: PooledResult,
  rounds: readonly PoolableRound[],
  header: DecodeOptions['header'],
): Record<string, PairProfile> {
  const totals = addRounds(rounds);
  const histograms = readKnotTotals(rounds[0].layout, totals, 'latency');
  const errors = computeTotalErrors(result, rounds[0].layout, totals);
  const profiles: Record<string, PairProfile> = {};
  for (const [key, open] of listOpenRounds(rounds, [...totals.keys()])) {
    const missing = open.length > 1 ? SIGNAL_MEASURES.filter(({ mean }) => !hasValue(result, key, mean)) : [];
    const singles = missing.flatMap((measure) => {
      const found = listCandidates(open, measure).find((candidate) =>
        hasValue(presentAlone(selectPair(candidate), result.privacy, header), key, measure.mean),
      );
      return found ? [[measure.mean, found.round.round] as const] : [];
    });
    const isPublished = findEntry(result, key) !== undefined;
    if (!isPublished && singles.length === 0) continue;
    const distribution = isPublished && decodeDistribution(histograms.get(key));
    const opened = open.map(({ round }) => round);
    const missingRounds = listMissingRounds(rounds, opened, key, 'requests').map(({ round }) => round);
    const count = rounds.length - missingRounds.length;
    const partial = countMeasureRounds(rounds, open, key).filter(([, measured]) => measured > 0 && measured < count);
    profiles[key] = {
      rounds: count,
      ...(missingRounds.length > 0 && { missing_rounds: missingRounds }),
      ...(partial.length > 0 && { measure_rounds: Object.fromEntries(partial) }),
      ...(isPublished && { total_errors: errors.get(key) }),
      ...(distribution && { latency_distribution: distribution }),
      ...(singles.length > 0 && { single_rounds: Object.fromEntries(singles) }),
    };
  }
  return profiles;
}

function listOpenRounds(rounds: readonly PoolableRound[], keys: readonly string[]): Map<string, OpenRound[]> {
  const byKey = new Map<string, OpenRound[]>(keys.map((key) => [key, []]));
  for (const round of rounds)
    round.layout.keys.forEach((key, index) => {
      if (!isClosed(round.layout, round.source.sums, index)) byKey.get(key)?.push({ round, index });
    });
  return byKey;
}

/** Lists the measures that stayed encrypted in any of a pair's open rounds, with the pooled rounds that they include. */
function countMeasureRounds(
  rounds: readonly PoolableRound[],
  open: readonly OpenRound[],
  key: string,
): [string, number][] {
  const closed = open.map(({ round, index }) => listClosedMeasures(round.layout, round.source.sums, index));
  return [...new Set(closed.flat())].map((name) => {
    const measured = open.filter((_, i) => !closed[i].includes(name)).map(({ round }) => round);
    const missing = listMissingRounds(rounds, measured, key, name === 'quality' ? 'scores' : 'requests');
    return [name, rounds.length - missing.length];
  });
}

const hasValue = (result: DecodedSums, key: string, mean: Mean): boolean =>
  readDisplayedValue(result, key, mean)?.isWithheld === false;

/**
 * Selects the latest round that has data for a measure, and the round that has the most. Decoding every round of every
 * pair would block the service's thread for too long.
 */
function listCandidates(open: readonly OpenRound[], { name }: SignalMeasure): OpenRound[] {
  const { fields } = open[0].round.layout;
  const countName = fields.some((field) => field.name === name) ? getDenominator(name, fields) : `${name}_knot`;
  const offsets = fields.flatMap((field, offset) => (field.name === countName ? offset : []));
  const countErrors = open.map(({ round: { layout, source }, index }) => {
    const start = index * layout.fields.length;
    const units = offsets.reduce((max, offset) => Math.max(max, source.sums[start + offset]), 0);
    return units / Math.max(1, Math.sqrt(source.noiseVariance));
  });
  const latest = countErrors.findIndex((errors) => errors >= MIN_COUNT_ERRORS);
  const busiest = countErrors.indexOf(Math.max(...countErrors));
  return latest < 0 ? [] : open.filter((_, i) => i === latest || i === busiest);
}

/** Returns a round with only one of its pairs. */
export function selectPair({ round, index }: OpenRound): PoolableRound {
  const { keys, fields } = round.layout;
  const sums = fields.map((_, offset) => round.source.sums[index * fields.length + offset]);
  return { ...round, layout: { ...round.layout, keys: [keys[index]] }, source: { ...round.source, sums } };
}

/** Returns one round as a service would serve it. */
export const presentAlone = (
  round: PoolableRound,
  privacy: PooledResult['privacy'],
  header: DecodeOptions['header'],
): DecodedSums => presentResult({ ...decodeTotals(round.layout, addRounds([round]), header), privacy }, [round]);
