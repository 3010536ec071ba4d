/** Starts a vector cluster in which the coordinator and every node are real processes. */
import { type RoundConfig } from '@secagg/schema';
import { MAX_VECTOR_LENGTH } from '@secagg/schema/internal/layout/vector';
import { type BenchFleet, listIds } from '../fleet';

export const NODES = 5;
const COMMITTEE = { size: 4, threshold: 2 } as const;
/** Rounds add real noise, but so little that each node's vector stands out in the sum. */
const RHO = 500;

/** Timeouts, body limits and send times keep their defaults, so the benchmark also shows that they suffice. */
export async function startVectorFleet(fleet: BenchFleet, suite: RoundConfig['suite']): Promise<void> {
  const ids = listIds('node', NODES);
  const candidates = ids.slice(0, COMMITTEE.size);
  for (const id of ids) fleet.enrolNode(id, candidates.includes(id) ? ['router', 'committee'] : ['router']);
  fleet.writePolicy(
    { privacy_units: ['router'], min_participants_per_group: NODES },
    { suites: [suite], committee: { candidates, ...COMMITTEE } },
  );
  const plan = {
    cluster: fleet.cluster,
    vector: { length: MAX_VECTOR_LENGTH, l2Bound: 1 },
    minParticipantsPerGroup: NODES,
    maxParticipants: NODES,
    privacy: { rho: RHO },
  };
  await fleet.startCoordinator({ clusters: [plan] });
  await fleet.startNodes(ids, { privacyUnit: 'router', maxRoundRho: 1000, budgetRho: 4000 });
  await fleet.waitForEpoch();
}
