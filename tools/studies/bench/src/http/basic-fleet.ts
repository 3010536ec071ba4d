/** Starts a coordinator and a committee that sum vectors, so that a benchmark times the protocol without proofs. */
import { type ServiceProcess } from '@secagg/fixtures/processes';
import { type BenchFleet, listIds, PATIENT_TIMINGS } from '../fleet';

const VECTOR = { length: 1024, l2Bound: 1 } as const;
/** Rounds close as soon as they are full, so only a failed round reaches this deadline. */
const DURATION_MS = 600_000;
const COMMITTEE = { size: 7, threshold: 3 } as const;

/** The fleet's nodes are the committee members, and do not contribute. */
export async function startBasicFleet(fleet: BenchFleet): Promise<void> {
  const candidates = listIds('member', COMMITTEE.size);
  for (const id of candidates) fleet.enrolNode(id, ['committee']);
  const members = fleet.routers.map(({ id }) => id).sort();
  fleet.writePolicy(
    { members, privacy_units: ['router'], min_participants_per_group: 2 },
    { committee: { candidates, ...COMMITTEE } },
  );
  await startReplica(fleet, 'coordinator');
  await fleet.startNodes(candidates);
  await fleet.waitForEpoch();
}

/** Starts a coordinator. Call it again to add a replica on the same database. */
export function startReplica(fleet: BenchFleet, name: string): Promise<ServiceProcess> {
  const plan = {
    cluster: fleet.cluster,
    vector: VECTOR,
    minParticipantsPerGroup: 2,
    maxParticipants: fleet.routers.length,
    privacy: { rho: 0.1 },
    sendDelayMs: 0,
    durationMs: DURATION_MS,
  };
  return fleet.startCoordinator({ clusters: [plan], timings: PATIENT_TIMINGS }, name);
}

/**
 * Suspends or resumes the committee. Members verify contributions while a round is open, which in a real fleet happens
 * on other machines.
 */
export function signalMembers(fleet: BenchFleet, signal: 'SIGSTOP' | 'SIGCONT'): void {
  for (const member of fleet.nodes) member.signal(signal);
}
