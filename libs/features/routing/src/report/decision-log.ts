import { type Choice } from '../decide/decide';
import { type WritableSnapshot } from '../decide/snapshot';
import { routeReasonSchema, type RoutingDecision } from '../schemas';

/** The number of decisions that are retained. */
export const MAX_DECISIONS = 200;

type Details = ReturnType<typeof describe>;

function describe({ request, rows, defaultRow, ongoing, lookup, isShadow }: WritableSnapshot, choice: Choice) {
  const [chosen, next] = choice.order;
  const rival = defaultRow === chosen ? next : (defaultRow ?? next);
  const hasStayed = chosen === ongoing?.current || choice.exploration.drawn || chosen.model === lookup?.failback?.home;
  return {
    task: request.task,
    model: chosen.model,
    reason: choice.reason,
    explanation: choice.explanation,
    top_ranked: rows[0].model,
    candidates: rows.length,
    unhealthy: choice.wanted.filter(({ breaker }) => breaker).map(({ model }) => model),
    switched_from: hasStayed ? null : (lookup?.model ?? null),
    compared: (rows.length > 1 ? [chosen, rival] : [chosen]).map(({ model, entry }) => ({
      model,
      expected_cost_usd: entry.expected_cost_usd,
      expected_quality: entry.expected_quality,
    })),
    shadow: isShadow,
  };
}

/** Counts routing decisions and retains the latest in a ring buffer. */
export class DecisionLog {
  readonly byReason = Object.fromEntries(routeReasonSchema.options.map((reason) => [reason, 0]));
  conversationSwitches = 0;
  private readonly ring: { readonly id: number; readonly timeMs: number; readonly details: Details }[] = [];
  private total = 0;

  add(snapshot: WritableSnapshot, choice: Choice): void {
    const details = describe(snapshot, choice);
    this.ring[this.total % MAX_DECISIONS] = { id: this.total + 1, timeMs: snapshot.nowMs, details };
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
