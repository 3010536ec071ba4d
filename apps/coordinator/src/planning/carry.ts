/** Adds the totals that are due to a round's plan (docs/reference/rounds.md, "Carried totals"). */
import { type Decline } from '@secagg/conditions/declines';
import { type RoundPlan } from '@secagg/protocol/internal/core/coordinator/announce-round';
import { pastRounds } from '@secagg/protocol/internal/core/coordinator/past-rounds';
import { type CoordinatorState } from '@secagg/protocol/internal/core/coordinator/state';
import { getCarryingMinimum, getPeriodMinimum } from '@secagg/protocol/internal/core/round/periods';
import { PREPARATION_MS } from '@secagg/protocol/internal/core/round/preparation-time';
import { planCarried } from '@secagg/protocol/internal/core/round/span-schedule';
import { type ClusterPlan } from '../cluster-config';
import { findCluster } from '../fleet/routers';
import { withActiveFields } from './active-fields';
import { findNextPeriod, type Marks } from './periods';

type TimedPlan = Pick<RoundPlan, 'carried' | 'durationMs' | 'minParticipantsPerGroup'>;

/** Such a router would raise the minimum without contributing. An owner's limits may accept the next round. */
const willDecline = (decline: Decline | undefined): boolean => decline === 'consent' || decline === 'budget';

/**
 * Returns the parts of the next round that depend on what its routers have retained. The polls are only hints: a wrong
 * one makes a node decline the round, and never weakens privacy.
 * @param durationMs the round's duration if it carries nothing
 */
export function planCarrying(
  state: CoordinatorState,
  plan: ClusterPlan,
  { marks, durationMs, nowMs }: { readonly marks: Marks; readonly durationMs: number; readonly nowMs: number },
): TimedPlan {
  const { view, numbering } = state;
  const { spans, aborted } = pastRounds(state, plan.cluster);
  const [policy, period] = [findCluster(view, plan.cluster), findNextPeriod(state, plan, marks)];
  const plain = { durationMs, minParticipantsPerGroup: plan.minParticipantsPerGroup };
  const { count = 0, ids: absent = [] } = aborted?.absent ?? {};
  // A retry must not depend on a router that has just failed to take part, because carrying may have been the cause.
  if (!spans || !policy || !period || count > absent.length) return plain;
  const retained = period.routers
    .filter((router) => !absent.includes(router) && !willDecline(marks.get(router)?.decline))
    .map((router) => {
      const ranges = marks.get(router)?.retained ?? [];
      return [router, { has: (round: number) => ranges.some(([from, to]) => from <= round && round <= to) }] as const;
    });

  // A restored journal can lack a round that has already tried these totals again.
  const rounds = spans.rounds.filter(({ endMs }) => endMs > (numbering.restoredAtMs ?? 0));
  const layout = withActiveFields(view, plan);
  const quorum = getPeriodMinimum(view, policy);
  const carried = planCarried(
    { ...spans, rounds },
    { layout, startMs: period.startMs, nowMs },
    { retained: new Map(retained), quorum },
  );
  const minimum = getCarryingMinimum(quorum, carried);
  if (!carried || minimum > plan.maxParticipants) return plain;
  const coordinates = carried.rounds.length * layout.keys.length * layout.fields.length;
  return {
    carried,
    durationMs: durationMs + Math.ceil(PREPARATION_MS.perCarriedCoordinate * coordinates),
    minParticipantsPerGroup: Math.max(plan.minParticipantsPerGroup, minimum),
  };
}
