/**
 * Tells the owner if published sums reveal this router's totals. Only the status, the metrics and the log read the
 * findings, because participation must not depend on them. They cover the time since the node started.
 */
import { type Problem } from '@secagg/node-feature/warning';
import { type RoundConfig } from '@secagg/schema';
import { isClosed } from '@secagg/schema/internal';
import { type Node } from '../node';
import { readRequestCounts, type RequestCounts } from '../worker/observations/request-counts';

const RECENT_ROUNDS = 28;
/** The alert SecaggNodeExcluded uses the same number. */
const MIN_EXCLUSIONS = 3;
/** A count below this many standard errors is hidden by the noise. */
const VISIBLE_ERRORS = 5;
const MAX_PENDING_ROUNDS = 4;
const MAX_NAMES = 3;

type Round = Pick<RoundConfig, 'round' | 'round_time_ms' | 'start_ms' | 'layout'>;

export class Exposure {
  private readonly startedAtMs: number;
  /** Whether each recent round included this node. */
  private readonly inclusions = new Map<number, boolean>();
  private readonly contributions = new Map<number, readonly RequestCounts[]>();
  private dominated: { round: number; names: string[] } = { round: 0, names: [] };

  constructor(private readonly node: Pick<Node, 'log' | 'metrics' | 'now'>) {
    this.startedAtMs = node.now();
  }

  recordContribution(round: number, counts: readonly RequestCounts[]): void {
    this.contributions.set(round, counts);
    if (this.contributions.size > MAX_PENDING_ROUNDS) this.contributions.delete(Math.min(...this.contributions.keys()));
  }

  /** Records a verified round. `total` is absent if the round has no plain sum. */
  recordResult(config: Round, isOurs: boolean, total?: { sums: Float64Array; noiseVariance: number }): void {
    const own = this.contributions.get(config.round);
    if (own || (config.start_ms ?? config.round_time_ms) >= this.startedAtMs)
      this.recordInclusion(config.round, isOurs);
    if (!own || !isOurs || !total) return;
    const names = readRequestCounts(config.layout, total.sums).flatMap(({ without, counts, unitError }, kind) => {
      const visible = Math.max(0.5, VISIBLE_ERRORS * unitError * Math.sqrt(total.noiseVariance));
      return config.layout.keys
        .filter(
          (_, k) => own[kind].counts[k] > Math.max(visible, counts[k] / 2) && !isClosed(config.layout, total.sums, k),
        )
        .map((key) => (without ? `${key} without ${without}` : key));
    });
    if (names.length > 0 && this.dominated.names.length === 0)
      this.node.log.warn(
        { round: config.round },
        "a published sum mostly consists of this node's requests; see secagg status",
      );
    this.dominated = { round: config.round, names };
  }

  listProblems(): Problem[] {
    const problems: Problem[] = [];
    const excluded = this.countExclusions();
    if (excluded >= MIN_EXCLUSIONS)
      problems.push({
        reason: 'often_excluded',
        detail:
          `${excluded} of the last ${this.inclusions.size} published rounds left this node out although it was ` +
          'running; comparing rounds with and without a router reveals its averages',
        action: "check last_refusal and the network; otherwise, ask the fleet's operator for --min-participants all",
      });
    const { round, names } = this.dominated;
    const others = names.length > MAX_NAMES ? ` and ${names.length - MAX_NAMES} more` : '';
    if (names.length > 0)
      problems.push({
        reason: 'dominates_sum',
        detail: `round ${round} reveals this router's totals, because it sent most requests of ${names.slice(0, MAX_NAMES).join(', ')}${others}`,
        action:
          'if these totals are confidential, stop reporting those pairs, or report the same measures as the other routers',
        severity: 'note',
      });
    return problems;
  }

  private recordInclusion(round: number, isOurs: boolean): void {
    this.inclusions.set(round, isOurs);
    if (this.inclusions.size > RECENT_ROUNDS) this.inclusions.delete(Math.min(...this.inclusions.keys()));
    this.node.metrics.roundsExcluded(this.countExclusions());
  }

  private countExclusions(): number {
    return [...this.inclusions.values()].filter((isOurs) => !isOurs).length;
  }
}
