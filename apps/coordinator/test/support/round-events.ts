import { type CoordinatorEvent } from '@secagg/protocol/internal/core/coordinator/state';
import { type LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { runCommittee } from '@secagg/protocol/internal/local/local-member';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';

/** Runs a round until it is published, and returns all events. */
export function recordRound(fleet: LocalFleet, now: number): { key: string; events: CoordinatorEvent[] } {
  const events: CoordinatorEvent[] = [];
  const { coordinator } = fleet;
  const commit = coordinator.commit.bind(coordinator);
  coordinator.commit = (step) => {
    events.push(...step.events);
    return commit(step);
  };
  fleet.startEpoch(now);
  const plan = {
    keys: ['m:t'],
    fields: defaultFields(),
    maxRequestsPerRouter: 10,
    minParticipantsPerGroup: 2,
    maxParticipants: 8,
    privacy: { unit: 'request' as const, rho: 0.1, deltaInverse: 1_000_000 },
    sendDelayMs: 0,
    durationMs: 1000,
  };
  const { key } = fleet.announce(plan, now);
  for (const router of fleet.routers)
    router.send(coordinator, key, router.contribution(coordinator, key, new Float64Array(3), now));
  runCommittee(coordinator, fleet.members, now + 1000);
  return { key, events };
}
