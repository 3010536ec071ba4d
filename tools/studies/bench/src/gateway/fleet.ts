/** The fleet of a busy gateway: `--owners several` with six routers, of which this process simulates five. */
import { epsilonToRho } from '@secagg/dp-noise';
import { addRecommendedMinimum } from '@secagg/fixtures/recommended';
import { recommendTerms } from '@secagg/protocol/internal/policy/recommend-terms';
import { type PartyId } from '@secagg/schema';
import { GENERAL_TASK } from '@secagg/schema/internal/layout/general-task';
import { createSignedLayout, type SignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { type BenchFleet, listIds, PATIENT_TIMINGS } from '../fleet';

export const GATEWAY_NODE = 'gateway';
export const SIMULATED_ROUTERS = 5;
const NODES = SIMULATED_ROUTERS + 1;
const DELTA = 1e-6;
/** A round can start as soon as the gateway has sent its reports. */
const PERIOD_MS = 1;

const getTerms = (quotas: boolean): ReturnType<typeof recommendTerms> =>
  recommendTerms({ owners: 'several', nodes: NODES, quotas });
const OTHER_MEMBERS = listIds('member', getTerms(true).committee.size - 1);

/** Signs a new version of the fleet's documents, and returns their layout. */
export function writeGatewayPolicy(fleet: BenchFleet, models: string[], quotas: boolean): SignedLayout {
  const terms = getTerms(quotas);
  const { committee, minParticipants, colluders, epsilon } = terms;
  const candidates = [GATEWAY_NODE, ...OTHER_MEMBERS] as PartyId[];
  const withoutMinimum = createSignedLayout({ measures: terms.measures, pairs: { models, ...terms.pairs } });
  const rho = epsilonToRho(epsilon, DELTA);
  const choices = { nodes: NODES, threshold: committee.threshold, minParticipants, colluders, rho };
  const layout = addRecommendedMinimum(withoutMinimum, choices)?.layout ?? withoutMinimum;
  fleet.writePolicy(
    {
      privacy_units: ['request'],
      layout,
      periods: { min_ms: PERIOD_MS },
      min_participants_per_group: minParticipants,
      min_assumed_colluders: colluders,
    },
    { ...terms.policy, committee: { candidates, ...committee } },
  );
  return layout;
}

/**
 * Starts the coordinator and every committee member except the gateway's node.
 * @param durationMs replaces the default duration of a round
 * @returns the signed layout
 */
export async function startGatewayFleet(
  fleet: BenchFleet,
  models: string[],
  quotas: boolean,
  durationMs?: number,
): Promise<SignedLayout> {
  const { minParticipants, epsilon } = getTerms(quotas);
  for (const id of OTHER_MEMBERS) fleet.enrolNode(id, ['committee']);
  fleet.enrolNode(GATEWAY_NODE, ['router', 'committee']);
  const layout = writeGatewayPolicy(fleet, models, quotas);
  const plan = {
    cluster: fleet.cluster,
    models,
    tasks: [GENERAL_TASK],
    minParticipantsPerGroup: minParticipants,
    privacy: { epsilon },
    durationMs,
  };
  // Profile only the gateway's node.
  for (const name of ['coordinator', ...OTHER_MEMBERS]) fleet.processOptions.set(name, {});
  await fleet.startCoordinator({ clusters: [plan], timings: PATIENT_TIMINGS });
  await fleet.signReadsAs(fleet.operator);
  await fleet.startNodes(OTHER_MEMBERS);
  return layout;
}
