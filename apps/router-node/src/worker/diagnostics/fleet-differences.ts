/**
 * Compares this node's contribution with the rest of a published sum, to find wrong units and inverted outcomes. Only
 * the node's status may use the findings.
 *
 * If one router supplies nearly all the other requests of a pair with wrong but plausible values, a sum cannot show
 * which side is right, and the healthy node may be warned.
 */
import { type Condition } from '@secagg/conditions/condition';
import { type KnownRound } from '@secagg/node-feature/core-types';
import { roundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { type FieldSpec } from '@secagg/schema';
import { clamp } from '@secagg/schema/internal/clamp';
import { findMeasureBound, getDenominator } from '@secagg/schema/internal/layout/fields';
import {
  decodeHistogram,
  estimateQuantile,
  findHistogram,
  KNOTS,
  readKnotCounts,
} from '@secagg/schema/internal/layout/histogram';
import { isClosed } from '@secagg/schema/internal/layout/presence';
import { type ContributedPair, type ContributedPairs } from '../../store/observations/claims/contributed-pairs';
import { differsFromFleet } from './contribution-conditions';

/** Both this node and the other routers together need this many values of a measure. */
const MIN_REQUESTS = 100;
/** A difference must remain after the others' mean has moved by this many standard errors. */
const NOISE_ERRORS = 5;
const MAX_RATIO = 30;
/** A mean above this fraction of its bound shows that nearly every value was clipped, which hides the true ratio. */
const CLIPPED_FRACTION = 0.99;
const MAX_CLIPPED_RATIO = 4;
const LOW_SUCCESS_RATE = 0.1;
const NORMAL_SUCCESS_RATE = 0.6;

const MEASURES = [
  { name: 'latency', label: 'mean latency', factor: 1, unit: ' s', fix: 'latencies in seconds' },
  {
    name: 'cost',
    label: 'mean cost',
    factor: 1e6,
    unit: ' USD per million tokens',
    fix: "costs in USD (a request's cost_usd in total, a signal's cost_efficiency per token)",
  },
  { name: 'successes', label: 'success rate', factor: 100, unit: '%', fix: 'answered requests as successes' },
] as const;
type Measure = (typeof MEASURES)[number];

interface Estimate {
  readonly mean: number;
  /** The amount by which noise can have moved the mean. */
  readonly margin: number;
  /** The median of a histogram, or the lowest plausible mean of a linear field. */
  readonly typical: number;
}

interface Difference {
  readonly key: string;
  readonly own: number;
  readonly others: number;
}

/**
 * Returns the warning, if any, for the latest round that included this node.
 * @param rounds the verified rounds, latest first
 */
export function checkAgainstFleet(
  rounds: readonly KnownRound[],
  contributed: Pick<ContributedPairs, 'get'>,
): Condition[] {
  const round = rounds.find(({ isOurs }) => isOurs);
  if (!round) return [];
  const pairs = contributed.get(roundKey(round.cluster, round.round)) ?? [];
  const findings = MEASURES.flatMap((measure) => {
    const differences = pairs.flatMap((pair) => comparePair(round, pair, measure.name) ?? []);
    return differences.length > 0 ? { text: describeDifferences(measure, differences), fix: measure.fix } : [];
  });
  if (findings.length === 0) return [];
  return [differsFromFleet({ round: round.round, findings })];
}

function comparePair(
  { layout: { keys, fields }, source }: KnownRound,
  { index, units, periodUnits = units }: ContributedPair,
  name: Measure['name'],
): Difference | undefined {
  if (source.kind !== 'sums' || isClosed({ keys, fields }, source.sums, index)) return undefined;
  // The remainder still contains the noise of every router, including this one.
  const remainder = units.map((value, f) => source.sums[index * fields.length + f] - value);
  const own = estimateMean(fields, name, units, 0)?.mean;
  const others = estimateMean(fields, name, remainder, Math.sqrt(source.noiseVariance));
  if (own === undefined || !others || !isSuspicious(fields, name, own, others)) return undefined;
  // Carried totals can contain a mistake that the owner has since corrected.
  const latest = estimateMean(fields, name, periodUnits, 0)?.mean;
  if (latest === undefined || !isSuspicious(fields, name, latest, others)) return undefined;
  return { key: keys[index], own, others: others.mean };
}

function isSuspicious(fields: readonly FieldSpec[], name: Measure['name'], own: number, others: Estimate): boolean {
  if (name === 'successes') return own < LOW_SUCCESS_RATE && others.mean - others.margin > NORMAL_SUCCESS_RATE;
  const highest = others.mean + others.margin;
  if (own >= CLIPPED_FRACTION * (findMeasureBound(fields, name) ?? Infinity)) return own > MAX_CLIPPED_RATIO * highest;
  // If the others report almost zero, the mistake is probably theirs, or they host the model for free.
  return others.typical >= KNOTS[name][1] && own > MAX_RATIO * highest;
}

/**
 * Returns undefined if the layout lacks the measure, or if too few requests have it.
 * @param noise the standard deviation of the noise on each of the pair's `units`
 */
function estimateMean(
  fields: readonly FieldSpec[],
  name: Measure['name'],
  units: readonly number[],
  noise: number,
): Estimate | undefined {
  const histogram = findHistogram(fields, name);
  if (!histogram) return estimateLinearMean(fields, name, units, noise);
  const { knots, scale } = histogram;
  const estimate = decodeHistogram(knots, readKnotCounts(histogram, units, 0), noise / scale);
  if (!estimate || Math.round(estimate.count) < MIN_REQUESTS) return undefined;
  const { mean, standardError, shares } = estimate;
  return { mean, margin: NOISE_ERRORS * standardError, typical: estimateQuantile(knots, shares, 0.5) };
}

function estimateLinearMean(
  fields: readonly FieldSpec[],
  name: Measure['name'],
  units: readonly number[],
  noise: number,
): Estimate | undefined {
  const sumOffset = fields.findIndex((field) => field.name === name);
  if (sumOffset < 0) return undefined;
  const denominator = getDenominator(name, fields);
  const countOffset = fields.findIndex((field) => field.name === denominator);
  const count = units[countOffset] / fields[countOffset].scale;
  const countError = noise / fields[countOffset].scale;
  if (Math.round(count) < Math.max(MIN_REQUESTS, NOISE_ERRORS * countError)) return undefined;
  const { scale, centre_units: centre } = fields[sumOffset];
  const mean = (units[sumOffset] / count + centre) / scale;
  // The count's noise matters most if the true mean is at an end of its range, so assume that it is.
  const margin = (NOISE_ERRORS * Math.hypot(noise, centre * countError)) / (count * scale);
  return { mean, margin, typical: mean - margin };
}

function describeDifferences({ name, label, factor, unit }: Measure, differences: readonly Difference[]): string {
  const [{ key, own, others }, ...rest] = differences;
  const format = (value: number): string => {
    const clamped = clamp(value, 0, name === 'successes' ? 1 : Infinity);
    return `${Number((factor * clamped).toPrecision(2))}${unit}`;
  };
  const more =
    rest.length > 0 ? ` (and ${rest.length} more ${rest.length === 1 ? 'pair differs' : 'pairs differ'})` : '';
  return `the ${label} of ${key} counted as ${format(own)} here, but about ${format(others)} at the other routers${more}`;
}
