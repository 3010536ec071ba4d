/** Warns if the fleet's sampled rounds have an epsilon that the node's owner has not accepted. */
import { type Condition } from '@secagg/conditions';
import { type FleetView, getDrawnEpsilonLimit } from '@secagg/protocol/internal';
import { type Config } from '../config';
import { drawnEpsilonNotAccepted } from './round-conditions';

export function checkSamplingConsent(config: Config, view: FleetView | undefined): Condition[] {
  if (!view || !config.sampledRounds || config.privacyUnit !== 'request' || config.maxDrawnEpsilon !== undefined)
    return [];
  const policy = view.policy.clusters.find(({ cluster }) => cluster === config.cluster);
  const limit = policy && getDrawnEpsilonLimit(view, policy, config.budgetDelta);
  return limit === undefined ? [] : [drawnEpsilonNotAccepted({ limit })];
}
