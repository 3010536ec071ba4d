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
/** This share of a measure's values counts as nearly all, with an allowance of two standard errors for the noise. */
const NEARLY_ALL = 0.9;
const MEASURE_NOUNS = { quality: 'scores', cost: 'costs' };
const MAX_PENDING_ROUNDS = 4;
const MAX_NAMES = 3;

type Round = Pick<RoundConfig, 'round' | 'round_time_ms' | 'start_ms' | 'layout'>;

interface Total {
  readonly sums: Float64Array;
  readonly noiseVariance: number;
}

interface Dominated {
  /** The pairs, or the requests of a pair without a measure, of which this node sent the majority. */
  readonly names: string[];
  /** The measures that this node nearly alone supplied for the other pairs. */
  readonly measures: string[];
}

function findDominated(layout: Round['layout'], own: readonly RequestCounts[], total: Total): Dominated {
  const found: Dominated = { names: [], measures: [] };
  for (const [kind, { without, having, counts, unitError }] of readRequestCounts(layout, total.sums).entries()) {
    const error = unitError * Math.sqrt(total.noiseVariance);
    for (const [k, key] of layout.keys.entries()) {
      const count = own[kind].counts[k];
      if (count <= Math.max(0.5, VISIBLE_ERRORS * error) || isClosed(layout, total.sums, k)) continue;
      if (!having && count > counts[k] / 2) found.names.push(without ? `${key} without ${without}` : key);
      if (having && count >= NEARLY_ALL * (counts[k] - 2 * error) && !found.names.includes(key))
        found.measures.push(`${MEASURE_NOUNS[having]} of ${key}`);
    }
  }
  return found;
}

const formatList = (names: readonly string[]): string =>
  names.slice(0, MAX_NAMES).join(', ') + (names.length > MAX_NAMES ? ` and ${names.length - MAX_NAMES} more` : '');

export class Exposure {
  private readonly startedAtMs: number;
  /** Whether each recent round included this node. */
  private readonly inclusions = new Map<number, boolean>();
  private readonly contributions = new Map<number, readonly RequestCounts[]>();
  private dominated: Dominated & { round: number } = { round: 0, names: [], measures: [] };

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
    const found = findDominated(config.layout, own, total);
    const isExposed = ({ names, measures }: Dominated): boolean => names.length + measures.length > 0;
    if (isExposed(found) && !isExposed(this.dominated))
      this.node.log.warn(
        { round: config.round },
        "a published sum mostly consists of this node's requests; see secagg status",
      );
    this.dominated = { round: config.round, ...found };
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
    const { round, names, measures } = this.dominated;
    if (names.length > 0)
      problems.push({
        reason: 'dominates_sum',
        detail: `round ${round} reveals this router's totals, because it sent most requests of ${formatList(names)}`,
        action:
          'if these totals are confidential, stop reporting those pairs, or report the same measures as the other routers',
        severity: 'note',
      });
    if (measures.length > 0)
      problems.push({
        reason: 'dominates_measure',
        detail: `round ${round} reveals this router's own averages, because it supplied nearly all ${formatList(measures)}`,
        action:
          'if these averages are confidential, stop reporting the measure, or ask the other members to report it too; ' +
          'a minimum of routers per pair does not protect it',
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
