/** Starts a fleet with signed pairs and no periods, in which the first router can run as a real node. */
import { type RouterNodeClient } from '@secagg/client';
import { type ServiceProcess } from '@secagg/fixtures/processes';
import { createPairLayout, RECOMMENDED_FLEET_TERMS } from '@secagg/fixtures/recommended';
import { type BenchFleet, listIds, PATIENT_TIMINGS } from '../fleet';

export const models = Array.from({ length: 20 }, (_, i) => `provider/model-${String(i).padStart(2, '0')}`);
export const tasks = Array.from({ length: 7 }, (_, i) => `task-${i}`);

const COMMITTEE = { size: 4, threshold: 2 } as const;
/** Rounds close as soon as they are full, so only a failed round reaches this deadline. */
const DURATION_MS = 600_000;

export interface NodeFleetOptions {
  /** Defaults to true. */
  readonly quotas?: boolean;
}

/** The fleet's nodes are the committee members, and do not contribute. */
export async function startNodeFleet(fleet: BenchFleet, { quotas = true }: NodeFleetOptions): Promise<void> {
  const candidates = listIds('member', COMMITTEE.size);
  for (const id of candidates) fleet.enrolNode(id, ['committee']);
  const members = fleet.routers.map(({ id }) => id).sort();
  const layout = createPairLayout({ models, tasks, quotas });
  fleet.writePolicy(
    { members, privacy_units: ['request'], layout, min_participants_per_group: 2 },
    { ...RECOMMENDED_FLEET_TERMS, committee: { candidates, ...COMMITTEE } },
  );
  const plan = {
    cluster: fleet.cluster,
    models,
    tasks,
    minParticipantsPerGroup: 2,
    privacy: { rho: 0.1 },
    sendDelayMs: 0,
    durationMs: DURATION_MS,
  };
  await fleet.startCoordinator({ clusters: [plan], timings: PATIENT_TIMINGS });
  await fleet.signReadsAs(fleet.operator);
  await fleet.startNodes(candidates);
  await fleet.waitForEpoch();
}

/** Runs the first router as a real node, which accepts observations and serves rankings. */
export async function startRouter(
  fleet: BenchFleet,
  settings: object = {},
): Promise<{ service: ServiceProcess; client: RouterNodeClient; url: string }> {
  const service = await fleet.startNode(fleet.routers[0].id, { minHonestPerGroup: 1, ...settings });
  return { service, client: fleet.router(service.name), url: await service.url };
}
