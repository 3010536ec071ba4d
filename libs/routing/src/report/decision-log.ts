import { type RouteEntry, type RouteReason, type RoutingDecision } from '../schemas';

/** The number of decisions that are retained. */
export const MAX_DECISIONS = 200;

type Details = Pick<
  RoutingDecision,
  'task' | 'model' | 'reason' | 'top_ranked' | 'candidates' | 'unhealthy' | 'switched_from' | 'compared' | 'shadow'
>;

/** Returns the estimates that explain a decision. The chosen model is first in `ranking`. */
export function listCompared(ranking: readonly RouteEntry[], defaultModel: string | undefined): Details['compared'] {
  const rival = ranking.find(({ model }, i) => i > 0 && model === defaultModel) ?? ranking.at(1);
  return (rival ? [ranking[0], rival] : [ranking[0]]).map(({ model, expected_cost_usd, expected_quality }) => ({
    model,
    expected_cost_usd,
    expected_quality,
  }));
}

/** Counts routing decisions and retains the latest in a ring buffer. */
export class DecisionLog {
  readonly byReason: Record<RouteReason, number> = {
    ranked: 0,
    default: 0,
    explore: 0,
    affinity: 0,
    probe: 0,
    least_bad: 0,
  };
  conversationSwitches = 0;
  private readonly ring: { readonly id: number; readonly timeMs: number; readonly details: Details }[] = [];
  private total = 0;

  add(details: Details, timeMs: number): void {
    this.ring[this.total % MAX_DECISIONS] = { id: this.total + 1, timeMs, details };
    this.total += 1;
    if (details.shadow) return;
    this.byReason[details.reason] += 1;
    if (details.switched_from !== null) this.conversationSwitches += 1;
  }

  /** Returns the latest decisions, newest first. */
  list(limit: number): RoutingDecision[] {
    return [...this.ring]
      .sort((a, b) => b.id - a.id)
      .slice(0, limit)
      .map(({ id, timeMs, details }) => ({ id, time: new Date(timeMs).toISOString(), ...details }));
  }
}
