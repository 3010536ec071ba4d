/**
 * Tells the owner if published sums reveal this router's totals. Only the status, the metrics and the log read the
 * findings, because participation must not depend on them. They cover the time since the node started.
 */
import { type Condition } from '@secagg/conditions';
import { type RoundConfig } from '@secagg/schema';
import { isClosed } from '@secagg/schema/internal';
import { type Node } from '../node';
import { readRequestCounts, type RequestCounts } from '../worker/observations/request-counts';
import { dominatesSum, oftenExcluded } from './exposure-conditions';

const RECENT_ROUNDS = 28;
/** The alert SecaggNodeExcluded uses the same number. */
const MIN_EXCLUSIONS = 3;
/** A count below this many standard errors is hidden by the noise. */
const VISIBLE_ERRORS = 5;
const MAX_PENDING_ROUNDS = 4;

type Round = Pick<RoundConfig, 'round' | 'round_time_ms' | 'start_ms' | 'layout'>;

interface Total {
  readonly sums: Float64Array;
  readonly noiseVariance: number;
}

/** Lists the pairs, and the requests of a pair without a measure, of which this node sent the majority. */
function listDominated(layout: Round['layout'], own: readonly RequestCounts[], total: Total): string[] {
  const names: string[] = [];
  for (const [kind, { without, counts, unitError }] of readRequestCounts(layout, total.sums).entries()) {
    const error = unitError * Math.sqrt(total.noiseVariance);
    for (const [k, key] of layout.keys.entries()) {
      const count = own[kind].counts[k];
      if (count <= Math.max(0.5, VISIBLE_ERRORS * error) || isClosed(layout, total.sums, k)) continue;
      if (count > counts[k] / 2) names.push(without ? `${key} without ${without}` : key);
    }
  }
  return names;
}

export class Exposure {
  private readonly startedAtMs: number;
  /** Whether each recent round included this node. */
  private readonly inclusions = new Map<number, boolean>();
  private readonly contributions = new Map<number, readonly RequestCounts[]>();
  private dominated: { readonly round: number; readonly names: readonly string[] } = { round: 0, names: [] };

  constructor(private readonly node: Pick<Node, 'log' | 'metrics' | 'now'>) {
    this.startedAtMs = node.now();
  }

  recordContribution(round: number, counts: readonly RequestCounts[]): void {
    this.contributions.set(round, counts);
    if (this.contributions.size > MAX_PENDING_ROUNDS) this.contributions.delete(Math.min(...this.contributions.keys()));
  }

  /** Records a verified round. `total` is absent if the round has no plain sum. */
  recordResult(config: Round, isOurs: boolean, total?: Total): void {
    const own = this.contributions.get(config.round);
    if (own || (config.start_ms ?? config.round_time_ms) >= this.startedAtMs)
      this.recordInclusion(config.round, isOurs);
    if (!own || !isOurs || !total) return;
    const names = listDominated(config.layout, own, total);
    if (names.length > 0 && this.dominated.names.length === 0)
      this.node.log.warn(
        { round: config.round },
        "a published sum mostly consists of this node's requests; see secagg status",
      );
    this.dominated = { round: config.round, names };
  }

  listProblems(): Condition[] {
    const excluded = this.countExclusions();
    return [
      ...(excluded >= MIN_EXCLUSIONS ? [oftenExcluded({ excluded, rounds: this.inclusions.size })] : []),
      ...(this.dominated.names.length > 0 ? [dominatesSum(this.dominated)] : []),
    ];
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
