/** Recomputes the scores of the groups in a stored round, which are part of its published result. */
import { type Measure, type RoundConfig } from '@secagg/schema';
import { clamp } from '@secagg/schema/internal/clamp';
import { computeBonferroniLimit } from '@secagg/schema/internal/normal-quantile';
import { type GroupStatistic, groupStatistics } from './group-statistics';
import { type GroupSums, type Implausibility, implausibility } from '../../accountability/plausibility';
import { computeExcessDegrees, chiSquaredQuantile, fitAll, median, normalEquivalent, standardised } from './fit';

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
  const implausibilities = sums.map((groupSums) => implausibility(config, groupSums));
  const plausible = sums.filter((_, i) => implausibilities[i] === undefined);
  const statistics = groupStatistics(config, plausible);
  const judgements = judgeGroups(statistics, plausible.length);
  const judgementByGroup = new Map(plausible.map(({ group }, position) => [group, judgements[position]]));
  const scores = sums.map(({ group, size }, i): GroupScore => {
    const judgement = judgementByGroup.get(group);
    return judgement ? { group, size, ...judgement } : { group, size, flagged: true, implausible: implausibilities[i] };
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
 * groups and a single pair.
 */
export const FALSE_ALARM_RATE = 0.03;
/** Three tests can flag a group, and they share that probability equally. */
const FALSE_ALARM_RATE_PER_TEST = FALSE_ALARM_RATE / 3;

interface GroupJudgement {
  /** Root mean square distance from the robust centre, in standard deviations. A typical group scores about 1. */
  readonly score: number;
  readonly flagged: boolean;
  /** The most extreme statistic, with its deviation expressed as an equally unlikely standard normal deviate. */
  readonly largest?: { readonly key: string; readonly measure: Measure; readonly deviation: number };
}

/** Whether each group is in the set, by the group's position among the plausible groups. */
type GroupSet = readonly boolean[];

/** How far one statistic of one group is from the centre of the trusted groups. */
interface Deviation {
  readonly key: string;
  readonly measure: Measure;
  /**
   * The deviation as a standard normal deviate, assuming that all model–task pairs of a measure vary between groups
   * equally and independently.
   */
  readonly pooledZ: number;
  /** The deviation as a standard normal deviate, with the between-group spread estimated from this statistic only. */
  readonly unpooledZ: number;
  /** The fraction of the variance that known noise does not explain, in [0, 1]. */
  readonly excessFraction: number;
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
export function judgeGroups(statistics: readonly GroupStatistic[], groupCount: number): GroupJudgement[] {
  const majority = Math.floor(groupCount / 2) + 1;
  const sample = sampleStatistics(statistics);
  const allGroups = Array.from({ length: groupCount }, () => true);
  const core = iterateUntilStable(allGroups, (current) => selectClosest(judgeAgainst(current, sample), majority));
  const trusted = iterateUntilStable(core, (current) => {
    const judgements = judgeAgainst(current, sample);
    const passed = judgements.map(({ flagged }) => !flagged);
    return passed.filter(Boolean).length < majority ? selectClosest(judgements, majority) : passed;
  });
  return judgeAgainst(trusted, statistics);
}

/** Selects the `count` groups with the lowest scores. If scores are equal, the earlier group is selected. */
function selectClosest(judgements: readonly GroupJudgement[], count: number): GroupSet {
  const positions = judgements.map((_, position) => position);
  positions.sort((a, b) => judgements[a].score - judgements[b].score || a - b);
  const closest = new Set(positions.slice(0, count));
  return judgements.map((_, position) => closest.has(position));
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

const MAX_ITERATIONS = 10;

/**
 * Iterates to a fixed point. Both callers converge within a few steps, and if one oscillates, any set in the cycle is
 * acceptable.
 */
function iterateUntilStable(start: GroupSet, update: (current: GroupSet) => GroupSet): GroupSet {
  let current = start;
  for (let iteration = 0; iteration < MAX_ITERATIONS; iteration++) {
    const next = update(current);
    if (next.every((isMember, position) => isMember === current[position])) return current;
    current = next;
  }
  return current;
}

/** Judges every group against the centres and spreads of the trusted groups. */
function judgeAgainst(trusted: GroupSet, statistics: readonly GroupStatistic[]): GroupJudgement[] {
  const deviationsByGroup = computeDeviations(trusted, statistics);
  const components = splitIntoComponents(deviationsByGroup, trusted);
  return deviationsByGroup.map((deviations, position) => judgeGroup(deviations, components[position]));
}

/** Returns each group's deviations, one for each statistic that it has and that the trusted groups can estimate. */
function computeDeviations(trusted: GroupSet, statistics: readonly GroupStatistic[]): Deviation[][] {
  const deviationsByGroup = trusted.map((): Deviation[] => []);
  const fits = fitAll(statistics, trusted);
  statistics.forEach(({ key, measure, entries }, i) => {
    const fit = fits[i];
    if (!fit) return;
    for (const entry of entries) {
      // The centre is an estimate, so its error adds to the deviation of any group that was not used to compute it.
      const inflation = trusted[entry.position] ? 1 : Math.sqrt(1 + MEDIAN_VARIANCE / fit.count);
      const studentT = clampDeviation(standardised(entry.value - fit.centre, inflation * fit.deviation(entry)));
      deviationsByGroup[entry.position].push({
        key,
        measure,
        pooledZ: clampDeviation(normalEquivalent(studentT, fit.pooledDegrees)),
        unpooledZ: clampDeviation(normalEquivalent(studentT, fit.unpooledDegrees)),
        excessFraction: fit.excessFraction,
      });
    }
  });
  return deviationsByGroup;
}

const clampDeviation = (deviation: number): number => clamp(deviation, -MAX_DEVIATION, MAX_DEVIATION);

/** A group's deviations, split for each measure into a component common to all model–task pairs and the residuals. */
interface Components {
  /** The largest magnitude of any measure's common component, as a standard normal deviate. */
  readonly largestCommonZ: number;
  /** The number of measures that were compared. */
  readonly measureCount: number;
  /** The sum of the squared residuals from the common components. */
  readonly residualSquares: number;
  /** The degrees of freedom of `residualSquares`. */
  readonly residualDegrees: number;
}

/** Applies the three tests that {@link judgeGroups} describes to one group. */
function judgeGroup(deviations: readonly Deviation[], components: Components): GroupJudgement {
  if (deviations.length === 0) return { score: 0, flagged: false };
  const { largestCommonZ, measureCount, residualSquares, residualDegrees } = components;
  const largest = deviations.reduce((extreme, next) =>
    Math.abs(next.unpooledZ) > Math.abs(extreme.unpooledZ) ? next : extreme,
  );
  const hasLargeCommonComponent = largestCommonZ > computeBonferroniLimit(FALSE_ALARM_RATE_PER_TEST, measureCount);
  const hasLargeResiduals =
    residualDegrees > 0 && residualSquares > chiSquaredQuantile(1 - FALSE_ALARM_RATE_PER_TEST, residualDegrees);
  const hasLargeDeviation =
    Math.abs(largest.unpooledZ) > computeBonferroniLimit(FALSE_ALARM_RATE_PER_TEST, deviations.length);
  return {
    score: Math.sqrt(deviations.reduce((sum, { pooledZ }) => sum + pooledZ ** 2, 0) / deviations.length),
    flagged: hasLargeCommonComponent || hasLargeResiduals || hasLargeDeviation,
    largest: { key: largest.key, measure: largest.measure, deviation: largest.unpooledZ },
  };
}

/** Returns the components of each group. A common component is scaled by its spread between the trusted groups. */
function splitIntoComponents(deviationsByGroup: readonly (readonly Deviation[])[], trusted: GroupSet): Components[] {
  const totals = deviationsByGroup.map(() => ({
    largestCommonZ: 0,
    measureCount: 0,
    residualSquares: 0,
    residualDegrees: 0,
  }));
  const measures = new Set(deviationsByGroup.flat().map(({ measure }) => measure));
  for (const measure of measures) {
    const pairsByGroup = deviationsByGroup.map((deviations) =>
      deviations.filter((deviation) => deviation.measure === measure),
    );
    // Scale the sum so that independent unit-variance deviations give a unit-variance common component.
    const commonByGroup = pairsByGroup.map(
      (pairs) => pairs.reduce((sum, { pooledZ }) => sum + pooledZ, 0) / Math.sqrt(pairs.length || 1),
    );
    const trustedCommon = commonByGroup.filter((_, position) => trusted[position] && pairsByGroup[position].length > 0);
    if (trustedCommon.length < 2) continue;
    // The ordinary standard deviation is safe here because the trusted groups exclude outliers, and it is the most
    // efficient estimator for few values.
    const observedSpread = standardDeviation(trustedCommon);
    pairsByGroup.forEach((pairs, position) => {
      if (pairs.length === 0) return;
      const common = commonByGroup[position];
      // The standard deviation that the common component would have if the pairs shared all variance beyond the noise.
      const spreadIfShared = Math.sqrt(1 + pairs.length * median(pairs.map(({ excessFraction }) => excessFraction)));
      const spreadDegrees = computeExcessDegrees(trustedCommon.length - 1, Math.max(observedSpread, spreadIfShared));
      const commonZ = normalEquivalent(common / Math.max(1, observedSpread), spreadDegrees);
      const meanZ = common / Math.sqrt(pairs.length);
      const total = totals[position];
      total.largestCommonZ = Math.max(total.largestCommonZ, Math.abs(commonZ));
      total.measureCount += 1;
      total.residualSquares += pairs.reduce((sum, { pooledZ }) => sum + (pooledZ - meanZ) ** 2, 0);
      total.residualDegrees += pairs.length - 1;
    });
  }
  return totals;
}

function standardDeviation(values: readonly number[]): number {
  const mean = values.reduce((sum, value) => sum + value, 0) / values.length;
  return Math.sqrt(values.reduce((sum, value) => sum + (value - mean) ** 2, 0) / (values.length - 1));
}
