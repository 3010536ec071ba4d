/** Starts a coordinator and a committee with a basic policy, which has no signed layout and no proofs. */
import { type RouterNodeClient } from '@secagg/client';
import { type ServiceProcess } from '@secagg/fixtures/processes';
import { type BenchFleet, listIds, PATIENT_TIMINGS } from '../fleet';

/** The same catalogue size that the simulator uses for d = 1024: 205 model–task pairs with 5 fields each. */
export const keys = Array.from({ length: 205 }, (_, i) => `model:task-${String(i).padStart(3, '0')}`);
/** Rounds close as soon as they are full, so only a failed round reaches this deadline. */
const DURATION_MS = 600_000;
const COMMITTEE = { size: 7, threshold: 3 } as const;

/** The fleet's nodes are the committee members, and do not contribute. */
export async function startBasicFleet(fleet: BenchFleet): Promise<void> {
  const candidates = listIds('member', COMMITTEE.size);
  for (const id of candidates) fleet.enrolNode(id, ['committee']);
  const members = fleet.routers.map(({ id }) => id).sort();
  fleet.writePolicy({ members, min_participants_per_group: 2 }, { committee: { candidates, ...COMMITTEE } });
  await startReplica(fleet, 'coordinator');
  await fleet.startNodes(candidates);
  await fleet.waitForEpoch();
}

/** Starts a coordinator. Call it again to add a replica on the same database. */
export function startReplica(fleet: BenchFleet, name: string): Promise<ServiceProcess> {
  const plan = {
    cluster: fleet.cluster,
    keys,
    fields: { cost: true },
    maxRequestsPerRouter: 1000,
    minParticipantsPerGroup: 2,
    maxParticipants: fleet.routers.length,
    privacy: { unit: 'request', rho: 0.1 },
    sendDelayMs: 0,
    durationMs: DURATION_MS,
  };
  return fleet.startCoordinator({ clusters: [plan], timings: PATIENT_TIMINGS }, name);
}

/** Runs the first router as a real node, which accepts observations and serves rankings. */
export async function startRouter(
  fleet: BenchFleet,
  settings: object = {},
): Promise<{ service: ServiceProcess; client: RouterNodeClient; url: string }> {
  const service = await fleet.startNode(fleet.routers[0].id, { minHonestPerGroup: 1, ...settings });
  return { service, client: fleet.router(service.name), url: await service.url };
}

/**
 * Suspends or resumes the committee. Members verify contributions while a round is open, which in a real fleet happens
 * on other machines.
 */
export function signalMembers(fleet: BenchFleet, signal: 'SIGSTOP' | 'SIGCONT'): void {
  for (const member of fleet.nodes) member.signal(signal);
}
