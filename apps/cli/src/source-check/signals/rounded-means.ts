/** Remarks on means that look rounded. This is never a contradiction, because an exact mean can also be short. */
import { type RequestSignal } from '@secagg/schema';
import { CONTINUOUS_MEASURES, type SignalMeasure } from '@secagg/schema/internal/signal/measures';
import { type Finding, note } from './finding';
import { groupByPair, listSteps, type SignalEntry } from './series';

/** The digits after these can be the error of floating-point arithmetic, as in 0.30000000000000004. */
const RELIABLE_DIGITS = 12;
/** An unrounded quotient has this few digits in about one of 1,000 cases, unless it divides by a round number. */
const MAX_SHORT_DIGITS = 9;
const MIN_SHORT_SHARE = 0.9;
/** A fixed price is short, and can change once within a sample. */
const MIN_CHANGES = 3;
/** The exact mean of fewer values is about as short as those values. */
const MIN_VALUES = 3;

const countSignificantDigits = (value: number): number => value.toExponential().replace(/\.|e.*/g, '').length;

/** Returns the means of one model–task pair, or nothing if they are too constant to show how they were computed. */
function listVaryingMeans(entries: readonly SignalEntry[], { mean, count }: SignalMeasure): number[] {
  const means = entries.flatMap((entry) => {
    const values = (count === 'samples' ? undefined : entry[count]) ?? entry.total_samples;
    const value = entry[mean];
    return value !== undefined && values >= MIN_VALUES ? Number(value.toPrecision(RELIABLE_DIGITS)) : [];
  });
  // Real latencies always vary, so a constant mean is evidence too.
  if (mean === 'avg_latency') return means.length > MIN_CHANGES ? means : [];
  const changes = listSteps(means).filter(([earlier, later]) => earlier !== later).length;
  return changes >= MIN_CHANGES ? means : [];
}

/** @param measures the names of the measures that the fleet would publish */
export function checkRoundedMeans(signals: readonly RequestSignal[], measures: readonly string[]): Finding[] {
  const pairs = [...groupByPair(signals).values()];
  return CONTINUOUS_MEASURES.filter(({ policyName }) => measures.includes(policyName)).flatMap((measure) => {
    const means = new Set(pairs.flatMap((entries) => listVaryingMeans(entries, measure)));
    const shortLengths = [...means].map(countSignificantDigits).filter((digits) => digits <= MAX_SHORT_DIGITS);
    if (means.size === 0 || shortLengths.length < MIN_SHORT_SHARE * means.size) return [];
    return note(
      `${measure.policyName}_rounded`,
      `The values of ${measure.mean} look rounded, because they have few significant digits (up to ` +
        `${Math.max(...new Set(shortLengths))}). Epsilon does not hold for a rounded mean, so check that the router ` +
        'sends this mean unrounded.',
    );
  });
}
