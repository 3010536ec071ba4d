/** Checks whether the sums of each group can be trusted. */
import { type Measure, type RoundConfig } from '@secagg/schema';
import { clamp } from '@secagg/schema/internal';
import { type GroupStatistic, groupStatistics } from './group-statistics';
import { type GroupSums, type Implausibility, implausibility } from './plausibility';
import {
  computeExcessDegrees,
  chiSquaredQuantile,
  fitAll,
  median,
  normalEquivalent,
  normalQuantile,
  standardised,
} from './fit';

export interface GroupScore extends Partial<GroupJudgement> {
  readonly group: number;
  readonly size: number;
  /** Whether the group is implausible or too far from the other groups. */
  readonly flagged: boolean;
  /** Why the group is implausible, if it is. Implausible groups are not scored. */
  readonly implausible?: Implausibility;
}

export interface ExaminedGroups {
  /** The score of every opened group, in input order. */
  readonly scores: readonly GroupScore[];
  /** The groups that are not implausible. `judgements` and `statistics` refer to them by position in this array. */
  readonly plausible: readonly GroupSums[];
  readonly judgements: readonly GroupJudgement[];
  readonly statistics: readonly GroupStatistic[];
}

export function examineGroups(config: RoundConfig, sums: readonly GroupSums[]): ExaminedGroups {
  const checked = sums.map((entry) => ({ entry, implausible: implausibility(config, entry) }));
  const plausible = checked.filter(({ implausible }) => implausible === undefined).map(({ entry }) => entry);
  const statistics = groupStatistics(config, plausible);
  const judgements = judgeGroups(statistics, plausible.length);
  const judged = new Map(plausible.map(({ group }, position) => [group, judgements[position]]));
  const scores = checked.map(({ entry: { group, size }, implausible }): GroupScore => {
    const judgement = judged.get(group);
    return judgement ? { group, size, ...judgement } : { group, size, flagged: true, implausible };
  });
  return { scores, plausible, judgements, statistics };
}

// The rest of this file scores how far each group is from the others, across all model–task pairs and measures.

/**
 * The nominal probability that a group of honest routers is flagged in a round.
 *
 * With 11 groups and 12 model–task pairs, the measured rate is below 0.01 if groups differ only by noise and sampling.
 * It reaches 0.04 if a router is slower or busier than the others by several times the noise. With less data the spread
 * between honest groups is poorly estimated: the rate reaches 0.07 with 7 groups, 0.2 with 5 groups, and 0.08 with 11
 * groups and a single pair. Suspect detection uses the observed fraction of flagged groups, so it is valid whatever the
 * true rate is.
 */
export const FALSE_ALARM_RATE = 0.03;

interface GroupJudgement {
  /** Root mean square distance from the robust centre, in standard deviations. A typical group scores about 1. */
  readonly score: number;
  readonly flagged: boolean;
  /** The most extreme statistic, with its deviation expressed as an equally unlikely standard normal deviate. */
  readonly largest?: { readonly key: string; readonly measure: Measure; readonly deviation: number };
}

interface Deviation {
  readonly key: string;
  readonly measure: Measure;
  /**
   * The deviation as a standard normal deviate, assuming that all model–task pairs of a measure vary between groups
   * equally and independently.
   */
  readonly z: number;
  /** The deviation as a standard normal deviate, with the between-group spread estimated from this statistic alone. */
  readonly alone: number;
  /** The fraction of the variance that known noise does not explain, in [0, 1]. */
  readonly unknown: number;
}

/** A finite cap on deviations that exceeds every threshold. */
const MAX_DEVIATION = 1e6;

/** The variance of the median relative to the variance of the mean. */
const MEDIAN_VARIANCE = Math.PI / 2;

/**
 * Scores each group by its statistics and flags the outliers.
 *
 * Concentration steps first find the majority of groups that lie closest together. This follows the minimum covariance
 * determinant (Rousseeuw and Van Driessen 1999, Technometrics 41), but uses coordinate-wise medians and spreads because
 * a dozen groups cannot support a covariance matrix. The trusted set then grows from that core until no further group
 * passes.
 *
 * Variation between honest groups beyond the noise often affects all model–task pairs of a measure together, as with a
 * busy or slow router. For each measure, the mean deviation over the pairs is therefore compared with its own
 * between-group spread, and each pair is judged by its residual from that mean. Three tests can flag a group, each at a
 * third of {@link FALSE_ALARM_RATE}: its largest common component (normal, Bonferroni), its sum of squared residuals
 * (chi-squared), and its largest single deviation (normal, Bonferroni).
 */
export function judgeGroups(statistics: readonly GroupStatistic[], groups: number): GroupJudgement[] {
  const majority = Math.floor(groups / 2) + 1;
  const sample = sampleStatistics(statistics);
  const judge = (believed: readonly boolean[]): GroupJudgement[] => judgeAgainst(believed, sample);
  const closest = (judged: readonly GroupJudgement[]): boolean[] => {
    const order = judged.map((_, position) => position).sort((a, b) => judged[a].score - judged[b].score || a - b);
    const core = new Set(order.slice(0, majority));
    return judged.map((_, position) => core.has(position));
  };
  const everyone = Array.from({ length: groups }, () => true);
  const core = iterateUntilStable(everyone, (believed) => closest(judge(believed)));
  const believed = iterateUntilStable(core, (before) => {
    const judged = judge(before);
    const passed = judged.map(({ flagged }) => !flagged);
    return passed.filter(Boolean).length < majority ? closest(judged) : passed;
  });
  return judgeAgainst(believed, statistics);
}

/**
 * The trusted groups are selected using a sample of at most this many model–task pairs. All pairs are then scored
 * against those groups.
 */
const MAX_SAMPLED_KEYS = 160;

function sampleStatistics(statistics: readonly GroupStatistic[]): readonly GroupStatistic[] {
  const keys = [...new Set(statistics.map(({ key }) => key))];
  if (keys.length <= MAX_SAMPLED_KEYS) return statistics;
  const chosen = new Set(
    Array.from({ length: MAX_SAMPLED_KEYS }, (_, i) => keys[Math.floor((i * keys.length) / MAX_SAMPLED_KEYS)]),
  );
  return statistics.filter(({ key }) => chosen.has(key));
}

/**
 * Iterates to a fixed point. Both callers converge within a few steps, and if one oscillates, any set in the cycle is
 * acceptable.
 */
function iterateUntilStable(
  start: readonly boolean[],
  next: (set: readonly boolean[]) => boolean[],
): readonly boolean[] {
  let set = start;
  for (let step = 0; step < 10; step++) {
    const following = next(set);
    if (following.every((value, i) => value === set[i])) return set;
    set = following;
  }
  return set;
}

function judgeAgainst(believed: readonly boolean[], statistics: readonly GroupStatistic[]): GroupJudgement[] {
  const deviations = believed.map((): Deviation[] => []);
  const fits = fitAll(statistics, believed);
  statistics.forEach(({ key, measure, entries }, i) => {
    const fit = fits[i];
    if (!fit) return;
    for (const entry of entries) {
      // The centre is an estimate, so its error adds to the deviation of any group that was not used to compute it.
      const own = believed[entry.position] ? 1 : Math.sqrt(1 + MEDIAN_VARIANCE / fit.count);
      const t = clampDeviation(standardised(entry.value - fit.centre, own * fit.deviation(entry)));
      const [z, alone] = [fit.degrees, fit.degreesAlone].map((degrees) => clampDeviation(normalEquivalent(t, degrees)));
      deviations[entry.position].push({ key, measure, z, alone, unknown: fit.unknown });
    }
  });
  const parts = splitParts(deviations, believed);
  return deviations.map((groupDeviations, position) => judgement(groupDeviations, parts[position]));
}

const clampDeviation = (z: number): number => clamp(z, -MAX_DEVIATION, MAX_DEVIATION);

interface Parts {
  /**
   * The largest common component of any measure, as a standard normal deviate. `measures` is the number of measures
   * compared.
   */
  readonly common: number;
  readonly measures: number;
  /** The sum of squared residuals from the common components. `ownDegrees` is its degrees of freedom. */
  readonly own: number;
  readonly ownDegrees: number;
}

function judgement(deviations: readonly Deviation[], { common, measures, own, ownDegrees }: Parts): GroupJudgement {
  const count = deviations.length;
  if (count === 0) return { score: 0, flagged: false };
  const largest = deviations.reduce((extreme, next) =>
    Math.abs(next.alone) > Math.abs(extreme.alone) ? next : extreme,
  );
  const level = FALSE_ALARM_RATE / 3;
  const flagged =
    common > normalQuantile(1 - level / (2 * measures)) ||
    (ownDegrees > 0 && own > chiSquaredQuantile(1 - level, ownDegrees)) ||
    Math.abs(largest.alone) > normalQuantile(1 - level / (2 * count));
  return {
    score: Math.sqrt(deviations.reduce((sum, { z }) => sum + z ** 2, 0) / count),
    flagged,
    largest: { key: largest.key, measure: largest.measure, deviation: largest.alone },
  };
}

/**
 * Splits the deviations of each group and measure into a component common to all model–task pairs and the residuals.
 * The common component is scaled by its own between-group spread.
 */
function splitParts(deviations: readonly (readonly Deviation[])[], believed: readonly boolean[]): Parts[] {
  const parts = deviations.map(() => ({ common: 0, measures: 0, own: 0, ownDegrees: 0 }));
  for (const measure of new Set(
    deviations.flatMap((groupDeviations) => groupDeviations.map((deviation) => deviation.measure)),
  )) {
    const groupDeviations = deviations.map((all) => all.filter((deviation) => deviation.measure === measure));
    // Scale the sum so that independent unit-variance deviations give a unit-variance common component.
    const common = groupDeviations.map((all) => all.reduce((sum, { z }) => sum + z, 0) / Math.sqrt(all.length || 1));
    const known = common.filter((_, position) => believed[position] && groupDeviations[position].length > 0);
    if (known.length < 2) continue;
    // The ordinary standard deviation is safe here because the trusted groups exclude outliers, and it is the most
    // efficient estimator for few values.
    const value = standardDeviation(known);
    groupDeviations.forEach((all, position) => {
      if (all.length === 0) return;
      const part = parts[position];
      // The standard deviation that the common component would have if all unexplained variance were shared by the
      // pairs.
      const plausibleSpread = Math.sqrt(1 + all.length * median(all.map(({ unknown }) => unknown)));
      const mean = common[position] / Math.sqrt(all.length);
      const degrees = computeExcessDegrees(known.length - 1, Math.max(value, plausibleSpread));
      const z = normalEquivalent(common[position] / Math.max(1, value), degrees);
      part.common = Math.max(part.common, Math.abs(z));
      part.measures += 1;
      part.own += all.reduce((sum, deviation) => sum + (deviation.z - mean) ** 2, 0);
      part.ownDegrees += all.length - 1;
    });
  }
  return parts;
}

function standardDeviation(values: readonly number[]): number {
  const mean = values.reduce((sum, value) => sum + value, 0) / values.length;
  return Math.sqrt(values.reduce((sum, value) => sum + (value - mean) ** 2, 0) / (values.length - 1));
}
