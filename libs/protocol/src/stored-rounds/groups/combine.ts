/**
 * Combines examined groups into robust estimates, with standard errors that include the cost of robustness
 * (docs/design/annex.md, "Robust combinations").
 */
import {
  type Combination,
  type KeyDetails,
  type Measure,
  type RewardSignal,
  type RoundConfig,
  type Withheld,
} from '@secagg/schema';
import { EntryBuilder } from '@secagg/schema/internal/layout/decode';
import { getDenominator } from '@secagg/schema/internal/layout/fields';
import { normalDensity, normalQuantile } from '@secagg/schema/internal/normal-quantile';
import { SIGNAL_MEASURES } from '@secagg/schema/internal/signal/measures';
import { type ExaminedGroups } from './examine';
import { type Fit, fitAll } from './fit';
import { type GroupStatistic } from './group-statistics';

export type RobustCombination = Exclude<Combination, 'sum'>;

interface CombinedKey {
  readonly entry: RewardSignal;
  readonly details: KeyDetails;
}

export interface CombinedGroups {
  /** The result for each model–task pair that is not withheld. */
  readonly keys: ReadonlyMap<string, CombinedKey>;
  readonly withheld: readonly Withheld[];
}

interface Estimate {
  readonly value: number;
  readonly standardError: number;
}

type WithheldReason = Extract<Withheld['reason'], 'few_groups' | 'spoiled_groups'>;

/**
 * Returns the number of groups that form a majority of the opened groups, which is never less than 2. A majority is
 * meaningful only if at least three groups were opened.
 */
export const computeMajority = (opened: number): number => Math.max(2, Math.floor(opened / 2) + 1);

/**
 * Returns the standard deviation of Student's t with n degrees of freedom, sqrt(n/(n-2)). Values of n below 3 are
 * treated as 3, because so few groups reveal almost nothing about the spread.
 */
const studentFactor = (degrees: number): number =>
  degrees === Infinity ? 1 : Math.sqrt(Math.max(3, degrees) / (Math.max(3, degrees) - 2));

/**
 * Estimates one statistic from the groups that have it. The standard error combines two terms in quadrature:
 * - the sampling error of a trimmed mean of the unflagged groups ({@link trimmingCost}). It is based on their spread,
 *   which is at least the known noise, and is scaled by sqrt(nu/(nu-2)) because the spread is itself an estimate. This
 *   gives standardised errors a variance of 1.
 * - the largest shift that the flagged groups can still cause.
 *
 * It excludes the effect of corrupted groups that were not flagged. Those lie within the spread, and a minority of them
 * shifts the estimate by less than `trimmingCost(n, trim, trim).shift` group standard deviations.
 */
function estimate(
  statistic: GroupStatistic,
  fitted: Fit | undefined,
  examined: ExaminedGroups,
  combination: RobustCombination,
): Estimate | WithheldReason {
  const { entries } = statistic;
  const opened = examined.scores.length;
  if (opened < 3 || entries.length < computeMajority(opened)) return 'few_groups';
  const n = entries.length;
  // If one of three groups was implausible, the remaining two leave nothing to trim.
  const trim = n < 3 ? 0 : computeTrim(combination, n);
  const sound = entries.filter(({ position }) => !examined.judgements[position].flagged);
  if (n - sound.length > trim || !fitted) return 'spoiled_groups';
  const cost = trimmingCost(n, trim, n - sound.length);
  const deviation = Math.sqrt(sound.reduce((sum, entry) => sum + fitted.deviation(entry) ** 2, 0) / sound.length);
  const chance = deviation * studentFactor(fitted.unpooledDegrees) * Math.sqrt(cost.variance / sound.length);
  const values = entries.map(({ value }) => value);
  return { value: trimmedMean(values, trim), standardError: Math.hypot(chance, cost.shift * deviation) };
}

/**
 * Rounds to 12 significant digits. Functions such as `Math.log` can differ in the last bit between JavaScript engines,
 * but published values must be reproducible.
 */
const roundForPublishing = (value: number): number => Number(value.toPrecision(12));

/**
 * Combines the plausible groups. A count is the robust per-participant count times the number of participants in these
 * groups. A mean is the robust mean of the per-group means.
 *
 * A model–task pair, or one of its optional means, is withheld if:
 * - fewer than a majority of the opened groups have a usable count for it (`few_groups`)
 * - more groups are flagged than the combination tolerates (`spoiled_groups`)
 * - its count rounds to less than 1 (`no_samples`)
 */
export function combineGroups(
  config: RoundConfig,
  examined: ExaminedGroups,
  combination: RobustCombination,
): CombinedGroups {
  const trusted = examined.judgements.map(({ flagged }) => !flagged);
  const fits = fitAll(examined.statistics, trusted);
  const participants = examined.plausible.reduce((sum, { size }) => sum + size, 0);
  const byKey = new Map<string, Map<Measure, number>>(config.layout.keys.map((key) => [key, new Map()]));
  examined.statistics.forEach(({ key, measure }, i) => byKey.get(key)?.set(measure, i));
  const { fields } = config.layout;
  const collected = SIGNAL_MEASURES.flatMap(({ name, mean }) => {
    const field = fields.find((candidate) => candidate.name === name);
    return field ? [{ mean, field, isRequired: getDenominator(name, fields) === 'samples' }] : [];
  });
  const keys = new Map<string, CombinedKey>();
  const withheld: Withheld[] = [];

  for (const [key, statistics] of byKey) {
    const estimateMeasure = (measure: Measure): Estimate | WithheldReason => {
      const i = statistics.get(measure);
      return i === undefined ? 'few_groups' : estimate(examined.statistics[i], fits[i], examined, combination);
    };
    const perParticipant = estimateMeasure('total_samples');
    const means = collected.map((measure) => ({ ...measure, part: estimateMeasure(measure.mean) }));
    const required = [perParticipant, ...means.filter(({ isRequired }) => isRequired).map(({ part }) => part)];
    const reason = required.find((part) => typeof part === 'string');
    if (typeof perParticipant === 'string' || reason) {
      withheld.push({ key, reason: reason as WithheldReason });
      continue;
    }
    const samples = perParticipant.value * participants;
    if (Math.round(samples) < 1) {
      withheld.push({ key, reason: 'no_samples' });
      continue;
    }
    const combined = new EntryBuilder(samples, roundForPublishing(perParticipant.standardError * participants));
    for (const { mean, field, part } of means) {
      if (typeof part !== 'string') combined.add(mean, field, part.value, roundForPublishing(part.standardError));
      else if (mean !== 'success_rate') {
        withheld.push({ key, measure: mean, reason: part });
        if (mean === 'avg_latency') combined.withholdLatency(field);
      }
    }
    keys.set(key, { entry: combined.entry, details: combined.details });
  }
  return { keys, withheld };
}

// The trimmed mean and its statistical cost. The median is the most heavily trimmed case.

/**
 * Returns how many of n >= 3 groups to trim from each end, which is also the number of corrupted groups tolerated.
 * `median` retains only the middle one or two. `trimmed-mean` trims a quarter of n - 1, and at least one.
 */
export const computeTrim = (combination: Exclude<Combination, 'sum'>, n: number): number =>
  combination === 'median' ? Math.floor((n - 1) / 2) : Math.max(1, Math.floor((n - 1) / 4));

/**
 * Returns the mean after dropping the `trim` smallest and `trim` largest values. Requires `2 * trim < values.length`.
 */
export function trimmedMean(values: readonly number[], trim: number): number {
  const kept = [...values].sort((a, b) => a - b).slice(trim, values.length - trim);
  return kept.reduce((sum, value) => sum + value, 0) / kept.length;
}

/** Returns x * p, or 0 if p is 0, so that an infinite x does not produce NaN. */
const multiplyOrZero = (x: number, p: number): number => (p === 0 ? 0 : x * p);

/**
 * Computes the variance and worst-case bias of a trimmed mean of n groups, of which k <= trim are corrupted and the
 * other m = n - k are normally distributed.
 *
 * In the worst case all k corrupted values lie at one end. They are trimmed along with only trim - k honest values, so
 * the mean covers the honest values between the quantiles a = trim/m and b = 1 - (trim-k)/m. With Phi(x_a) = a and
 * Phi(x_b) = b, the resulting shift is (phi(x_a) - phi(x_b)) / (b - a). The variance is that of the values winsorised
 * at x_a and x_b, divided by (b-a)^2 m (Stigler 1973, Ann. Statist. 1, 472; for k = 0, Tukey and McLaughlin 1963).
 *
 * For the median, a and b are close together and the shift becomes Phi^-1(1/(2(1-k/n))), the median's maximum bias
 * (Huber 1964, Ann. Math. Statist. 35, 73, section 5). With k = 0 the variance is then pi/2, so the standard error is
 * 1.2533 times that of the mean. With 5 of 11 groups corrupted the formula gives a shift of 1.50. The exact value, the
 * expected maximum of 6 normal values, is 1.27.
 * @returns `variance`: the variance of the trimmed mean times m, in units of one group's variance (1 means as efficient
 * as the mean). `shift`: the largest bias, in group standard deviations.
 */
export function trimmingCost(n: number, trim: number, spoiled: number): { variance: number; shift: number } {
  const sound = n - spoiled;
  const a = trim / sound;
  const b = 1 - (trim - spoiled) / sound;
  const x = normalQuantile(a);
  const y = normalQuantile(b);
  const fx = normalDensity(x);
  const fy = normalDensity(y);
  const mean = multiplyOrZero(x, a) + fx - fy + multiplyOrZero(y, 1 - b);
  const square =
    multiplyOrZero(x * x, a) + (b - a) + multiplyOrZero(x, fx) - multiplyOrZero(y, fy) + multiplyOrZero(y * y, 1 - b);
  return { variance: (square - mean * mean) / (b - a) ** 2, shift: Math.max(0, (fx - fy) / (b - a)) };
}
