/** Warns if the fleet's sampled rounds have an epsilon that the node's owner has not accepted. */
import { type Warning } from '@secagg/node-feature/warning';
import { type FleetView } from '@secagg/protocol';
import { getDrawnEpsilonLimit } from '@secagg/protocol/internal';
import { type Config, named } from '../config';

export function checkSamplingConsent(config: Config, view: FleetView | undefined): Warning[] {
  if (!view || !config.sampledRounds || config.privacyUnit !== 'request' || config.maxDrawnEpsilon !== undefined)
    return [];
  const policy = view.policy.clusters.find(({ cluster }) => cluster === config.cluster);
  const limit = policy && getDrawnEpsilonLimit(view, policy, config.budgetDelta);
  if (limit === undefined) return [];
  return [
    {
      code: 'drawn_epsilon_not_accepted',
      detail:
        `the fleet's policy allows sampled rounds with an epsilon of up to ${limit} for a request that is known to ` +
        "be drawn, and this node's privacy limits do not apply to that value",
      action: `set ${named('maxDrawnEpsilon')} to ${limit} to accept this, or ${named('sampledRounds')} to false`,
    },
  ];
}
