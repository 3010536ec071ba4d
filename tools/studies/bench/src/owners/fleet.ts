/** Runs the policy of `--owners several` with a real coordinator and committee. This process acts as the routers. */
import { epsilonToRho } from '@secagg/dp-noise';
import {
  addRecommendedMinimum,
  createPairLayout,
  createRecommendedTerms,
  RECOMMENDED_FLEET_TERMS,
} from '@secagg/fixtures/recommended';
import { recommendTerms } from '@secagg/protocol/internal/policy/recommend-terms';
import { GENERAL_TASK } from '@secagg/schema/internal/layout/general-task';
import { DEFAULT_MEASURES } from '@secagg/schema/internal/signal/measures';
import { type BenchFleet, listIds, PATIENT_TIMINGS } from '../fleet';

const COMMITTEE = { size: 7, threshold: 3 } as const;
const TASKS = ['chat', 'code', GENERAL_TASK, 'math'];
const DELTA = 1e-6;
/** Rounds can follow each other without a pause. */
const PERIOD_MS = 1;
/** One process builds all the proofs, and the members share its cores, so a round takes longer than in a real fleet. */
const DURATION_MS = 600_000;

export interface OwnersOptions {
  /** The number of model–task pairs, which must be a multiple of four. */
  readonly pairs: number;
  /** Whether the layout has a minimum of routers per pair and the measure `speed`, as that of a new fleet does. */
  readonly hasMinimum?: boolean;
  /** Whether `maxParticipants` and all deadlines have their defaults. A busy machine can then miss the deadline. */
  readonly followsRoster?: boolean;
  /** Defaults to 3 of 7. */
  readonly committee?: { readonly size: number; readonly threshold: number };
}

/** The fleet's nodes are the committee members, and do not contribute. */
export async function startOwnersFleet(
  fleet: BenchFleet,
  { pairs, hasMinimum, followsRoster, committee = COMMITTEE }: OwnersOptions,
): Promise<void> {
  const candidates = listIds('member', committee.size);
  for (const id of candidates) fleet.enrolNode(id, ['committee']);
  const models = Array.from({ length: pairs / TASKS.length }, (_, i) => `model-${i}`);
  const nodes = fleet.routers.length;
  const { threshold } = committee;
  const { minParticipants, colluders, epsilon } = recommendTerms({ owners: 'several', nodes, threshold });
  const choices = { nodes, threshold, minParticipants, colluders, rho: epsilonToRho(epsilon, DELTA) };
  const layoutWithMinimum = addRecommendedMinimum(createPairLayout({ models, tasks: TASKS }), choices)?.layout;
  const terms = {
    ...createRecommendedTerms({ models, tasks: TASKS, measures: DEFAULT_MEASURES }, PERIOD_MS),
    ...(hasMinimum && { layout: layoutWithMinimum }),
    min_participants_per_group: minParticipants,
    min_assumed_colluders: colluders,
  };
  fleet.writePolicy(terms, { ...RECOMMENDED_FLEET_TERMS, committee: { candidates, ...committee } });

  const plan = {
    cluster: fleet.cluster,
    keys: models.flatMap((model) => TASKS.map((task) => `${model}:${task}`)).sort(),
    minParticipantsPerGroup: minParticipants,
    privacy: { epsilon },
    ...(!followsRoster && { durationMs: DURATION_MS, maxParticipants: nodes }),
  };
  await fleet.startCoordinator({ clusters: [plan], ...(!followsRoster && { timings: PATIENT_TIMINGS }) });
  await fleet.signReadsAs(fleet.operator);
  await fleet.startNodes(candidates);
  await fleet.waitForEpoch();
}

/**
 * Polls once as each router, because a round with a period starts only if enough routers are connected.
 * @param markMs the earliest start of a period that the routers accept
 */
export async function connectRouters(fleet: BenchFleet, markMs: number): Promise<void> {
  for (const router of fleet.routers) {
    const client = await fleet.connectAs(router);
    const query = { after: 0, router: router.id, waitMs: 0, mark_ms: markMs };
    await client.openRound(fleet.cluster, query).finally(() => client.close());
  }
}
