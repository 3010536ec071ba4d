/** Finds the latest value of each pair or quality that the last week of a pool lacks. */
import * as z from 'zod';
import { isWatchKey } from '../signal/watch-keys';
import { DAY_MS } from '../time-units';
import { type DecodeOptions, DEFAULT_WITHHOLD_BELOW } from './decode';
import { listEstimates, modelProfileSchema, percentileShape, pickPercentiles } from './model-profiles';
import { pairProfileSchema, presentAlone, selectPair } from './pair-profiles';
import { addRounds, isWithinDays, type PoolableRound } from './pool-rounds';
import { spansSchema } from './served-spans';
import { CARRIED_VALUES, type CarriedValue, MAX_CARRY_MS } from './spans';
import { computeTotalErrors } from './total-errors';

const olderValueSchema = z.object({
  round: z.int(),
  timestamp: z.string(),
  span: spansSchema.shape.requests.describe("Absent if the round's period is unknown."),
  estimates: modelProfileSchema.shape.estimates,
  ...percentileShape,
  total_errors: pairProfileSchema.shape.total_errors,
});
export type OlderValue = z.infer<typeof olderValueSchema>;

export const olderValuesSchema = z.object({
  requests: olderValueSchema.optional().describe('Every value except the quality.'),
  scores: olderValueSchema.optional().describe('The quality.'),
});
type OlderValues = z.infer<typeof olderValuesSchema>;

const WEEK_DAYS = 7;
const COUNTS = { requests: 'samples', scores: 'quality_samples' } as const;

/** Returns, for each pair, the latest round whose count of a value can be published. A closed count is 0. */
function findLatestRounds(rounds: readonly PoolableRound[], value: CarriedValue): Map<string, PoolableRound> {
  const latest = new Map<string, PoolableRound>();
  for (const round of rounds.toReversed()) {
    const { keys, fields } = round.layout;
    const offset = fields.findIndex(({ name }) => name === COUNTS[value]);
    const minUnits = Math.max(1, DEFAULT_WITHHOLD_BELOW * Math.sqrt(round.source.noiseVariance));
    for (const [k, key] of keys.entries())
      if (offset >= 0 && round.source.sums[k * fields.length + offset] >= minUnits) latest.set(key, round);
  }
  return latest;
}

interface Presentation {
  readonly privacy: { readonly unit: string };
  readonly header: DecodeOptions['header'];
}

function readValue(
  round: PoolableRound,
  key: string,
  value: CarriedValue,
  { privacy, header }: Presentation,
): OlderValue | undefined {
  const alone = selectPair({ round, index: round.layout.keys.indexOf(key) });
  const result = presentAlone(alone, privacy, header);
  const select = <Entry>(byQuantity: Readonly<Record<string, Entry>> = {}): Record<string, Entry> =>
    Object.fromEntries(
      Object.entries(byQuantity).filter(([name]) => (name === 'quality_score') === (value === 'scores')),
    );
  const estimates = select(listEstimates(result, key));
  if (Object.keys(estimates).length === 0) return undefined;
  const details = result.details[key];
  return {
    round: round.round,
    timestamp: new Date(round.timeMs).toISOString(),
    span: details.spans?.[value],
    estimates,
    ...(value === 'requests' && pickPercentiles(details)),
    total_errors: select(computeTotalErrors(result, alone.layout, addRounds([alone])).get(key)),
  };
}

/**
 * A value is tried again after at most four weeks, so the search ends there.
 * @param rounds poolable rounds, latest first
 */
export function listOlderValues(
  rounds: readonly PoolableRound[],
  presentation: Presentation,
): Record<string, OlderValues> {
  const isWithin = (days: number, { timeMs }: PoolableRound): boolean => isWithinDays(days, timeMs, rounds[0].timeMs);
  const recent = rounds.filter((round) => isWithin(MAX_CARRY_MS / DAY_MS, round));
  if (recent.every((round) => isWithin(WEEK_DAYS, round))) return {};
  const older: Record<string, OlderValues> = {};
  for (const value of CARRIED_VALUES) {
    const latest = findLatestRounds(recent, value);
    for (const key of rounds[0].layout.keys) {
      const round = latest.get(key);
      if (!round || isWithin(WEEK_DAYS, round) || isWatchKey(key)) continue;
      const found = readValue(round, key, value, presentation);
      if (found) older[key] = { ...older[key], [value]: found };
    }
  }
  return older;
}
