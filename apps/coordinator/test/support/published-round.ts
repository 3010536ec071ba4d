import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { runCommittee } from '@secagg/protocol/internal/local/local-member';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { random } from '@secagg/test-support/random';
import { type FinishedRound } from '../../src/store/round-store';
import { encodeOutline } from '../../src/store/transcript-parts';

const ROUTERS = 20;

/** Publishes a round in memory, and returns what a store needs to record it, with the transcript that it must serve. */
export function createPublishedRound() {
  const nowMs = Date.now();
  const fleet = new LocalFleet({ routers: ROUTERS, committee: { size: 1, threshold: 1 }, random, nowMs });
  const { coordinator } = fleet;
  fleet.startEpoch(nowMs);
  const keys = Array.from({ length: 1500 }, (_, i) => `m:t${1000 + i}`);
  const plan = { keys, fields: defaultFields(), maxRequestsPerRouter: 1, sendDelayMs: 0, durationMs: 60_000 };
  const sizes = { minParticipantsPerGroup: ROUTERS, maxParticipants: ROUTERS };
  const { key } = fleet.announce({ ...plan, ...sizes, privacy: { unit: 'request', rho: 1, deltaInverse: 1e6 } }, nowMs);
  const vector = new Float64Array(keys.length * plan.fields.length);
  for (const router of fleet.routers)
    router.send(coordinator, key, router.contribution(coordinator, key, vector, nowMs));
  runCommittee(coordinator, fleet.members, nowMs);
  const record: FinishedRound = {
    key,
    cluster: 'a',
    round: 1,
    phase: 'published',
    contributions: ROUTERS,
    finishedAtMs: 1,
  };
  return {
    record,
    expected: coordinator.publish(key),
    outline: encodeOutline(coordinator.state, key),
    contributions: [...coordinator.contributions(key)].map(([router, bytes]) => ({ round_key: key, router, bytes })),
  };
}
