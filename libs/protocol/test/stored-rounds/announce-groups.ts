/** Creates rounds with several groups, which the product only reads, for the specs of their readers. */
import { type Combination, type RoundConfig } from '@secagg/schema';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { announceRound, type RoundPlan } from '../../src/core/coordinator/announce-round';
import { verifyAnnouncement } from '../../src/core/round/verified-round';
import { signDocument } from '../../src/core/wire/documents';
import { type LocalFleet } from '../../src/local/local-fleet';

export interface GroupedPlan extends Omit<RoundPlan, 'round' | 'cluster'> {
  readonly groups?: number;
  readonly combination?: Combination;
}

/** Like `LocalFleet.announce`. The cluster's `max_groups` must allow the groups. */
export function announceGroups(
  { coordinator, cluster }: Pick<LocalFleet, 'coordinator' | 'cluster'>,
  { groups = 1, combination = 'sum', ...plan }: GroupedPlan,
  nowMs: number,
): { key: string; config: RoundConfig } {
  const { state, context } = coordinator;
  const { reply: planned } = announceRound(state, context, { ...plan, cluster }, nowMs, true);
  const body = { ...roundConfigMessage.decode(planned.body), groups, combination };
  const announcement = signDocument(roundConfigMessage, body.fleet, body, context.identity.secretKey);
  const epoch = state.epoch as NonNullable<typeof state.epoch>;
  const { key, config } = verifyAnnouncement(state.view, epoch, announcement);
  coordinator.commit({ events: [{ type: 'round-announced', announcement }], reply: undefined });
  return { key, config };
}
