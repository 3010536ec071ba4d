/**
 * Warns the node's owner if published sums reveal this router's totals. That can happen in two ways:
 *
 * - Several rounds left the node out. A reader can compare the rounds with and without it.
 * - The node sent most of the requests in a published count, so the sum mostly describes its own traffic.
 *
 * Only the status, the metrics and the log may read the findings. They depend on the node's data, so they must not
 * affect its participation. They are held in memory, and cover the time since the node started.
 */
import { type Condition } from '@secagg/conditions/condition';
import { type RoundConfig } from '@secagg/schema';
import { findScoreLimit } from '@secagg/schema/internal/layout/fields';
import { isClosed } from '@secagg/schema/internal/layout/presence';
import { type Node } from '../node';
import { readRequestCounts, type RequestCounts } from '../worker/account/request-counts';
import { type DominatedCounts, dominatesSum, oftenExcluded } from './exposure-conditions';

/** The number of published rounds in which exclusions are counted. */
const RECENT_ROUNDS = 28;
/**
 * The number of exclusions that causes a warning. It is a heuristic that tolerates an occasional missed round, and not
 * a privacy bound. The alert SecaggNodeExcluded uses the same number.
 */
const MIN_EXCLUSIONS = 3;
/** The noise hides a count of up to this many standard errors. */
const HIDDEN_STANDARD_ERRORS = 5;
/** Without noise, a count of up to this size is a rounding error and not a request. */
const ROUNDING_ERROR = 0.5;
/** The number of contributions whose counts are retained for the comparison with their results. */
const MAX_CONTRIBUTIONS = 4;

type Round = Pick<RoundConfig, 'round' | 'round_time_ms' | 'start_ms' | 'layout'>;

/** The noisy sum of all contributions to a round. */
interface PublishedSum {
  readonly sums: Float64Array;
  /** The variance of the noise on each element of `sums`. */
  readonly noiseVariance: number;
}

export class Exposure {
  private readonly startedAtMs: number;
  /** Whether each recent round included this node, by round number. */
  private readonly inclusions = new Map<number, boolean>();
  /** The exact counts in the node's latest contributions, by round number. */
  private readonly ownCounts = new Map<number, readonly RequestCounts[]>();
  /** The result of {@link listDominatedCounts} for the round that was compared last. */
  private dominated: DominatedCounts & { readonly round: number } = { round: 0, names: [], lacksMeasure: false };

  constructor(private readonly node: Pick<Node, 'log' | 'metrics' | 'now'>) {
    this.startedAtMs = node.now();
    node.metrics.roundsExcluded(0);
  }

  recordContribution(round: number, counts: readonly RequestCounts[]): void {
    this.ownCounts.set(round, counts);
    if (this.ownCounts.size > MAX_CONTRIBUTIONS) deleteOldestRound(this.ownCounts);
  }

  /**
   * Records a published round that the node has verified.
   * @param isIncluded whether the round's sum includes this node's contribution
   * @param published undefined if the round has no plain sum
   */
  recordResult(config: Round, isIncluded: boolean, published?: PublishedSum): void {
    const { round, layout } = config;
    const ownCounts = this.ownCounts.get(round);
    // A round that began before the node started does not count, unless the node contributed to it nevertheless.
    const beganAtMs = config.start_ms ?? config.round_time_ms;
    if (ownCounts || beganAtMs >= this.startedAtMs) this.recordInclusion(round, isIncluded);
    if (ownCounts && isIncluded && published)
      this.recordDominated(round, listDominatedCounts(layout, ownCounts, published));
  }

  listProblems(): Condition[] {
    const problems: Condition[] = [];
    const excluded = this.countExclusions();
    if (excluded >= MIN_EXCLUSIONS) problems.push(oftenExcluded({ excluded, rounds: this.inclusions.size }));
    if (this.dominated.names.length > 0) problems.push(dominatesSum(this.dominated));
    return problems;
  }

  private recordInclusion(round: number, isIncluded: boolean): void {
    this.inclusions.set(round, isIncluded);
    if (this.inclusions.size > RECENT_ROUNDS) deleteOldestRound(this.inclusions);
    this.node.metrics.roundsExcluded(this.countExclusions());
  }

  /** Logs only the first of consecutive findings. The names are private, so only the status shows them. */
  private recordDominated(round: number, found: DominatedCounts): void {
    const isNewFinding = found.names.length > 0 && this.dominated.names.length === 0;
    if (isNewFinding)
      this.node.log.warn({ round }, "a published sum mostly consists of this node's requests; see secagg status");
    this.dominated = { round, ...found };
  }

  private countExclusions(): number {
    return [...this.inclusions.values()].filter((isIncluded) => !isIncluded).length;
  }
}

/**
 * Names the published counts in which this node's part is visible despite the noise, and is more than half of the
 * total. A name is either a model–task pair, or a pair and a missing measure, such as `m:chat without quality`.
 */
function listDominatedCounts(
  layout: Round['layout'],
  ownCounts: readonly RequestCounts[],
  { sums, noiseVariance }: PublishedSum,
): DominatedCounts {
  const names: string[] = [];
  let lacksMeasure = false;
  const maxScores = findScoreLimit(layout.fields) ?? Infinity;
  for (const total of readRequestCounts(layout, sums)) {
    const own = ownCounts.find(({ without }) => without === total.without);
    if (!own) continue;
    const standardError = total.noiseGain * Math.sqrt(noiseVariance);
    const maxHiddenCount = Math.max(ROUNDING_ERROR, HIDDEN_STANDARD_ERRORS * standardError);
    for (const [pairIndex, key] of layout.keys.entries()) {
      // A closed pair remained encrypted, so its sum reveals nothing.
      if (isClosed(layout, sums, pairIndex)) continue;
      const isVisible = own.counts[pairIndex] > maxHiddenCount;
      const isMajority = own.counts[pairIndex] > total.counts[pairIndex] / 2;
      if (!isVisible || !isMajority) continue;
      const measured = ownCounts[0].counts[pairIndex] - own.counts[pairIndex];
      if (!total.without) names.push(key);
      else if (total.without === 'quality' && Math.round(measured) >= maxScores)
        names.push(`${key} beyond the limit on scores`);
      else {
        names.push(`${key} without ${total.without}`);
        lacksMeasure = true;
      }
    }
  }
  return { names, lacksMeasure };
}

function deleteOldestRound(byRound: Map<number, unknown>): void {
  byRound.delete(Math.min(...byRound.keys()));
}
