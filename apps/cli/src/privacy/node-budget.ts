/** Reports a node's budget and spending, as rho and as epsilon. */
import { rhoToEpsilon } from '@secagg/dp-noise';
import { sampledWindowEpsilon } from '@secagg/dp-noise/internal';
import { CommandError } from '../output';
import { withRouterNode } from '../services';
import { summariseSpending } from './budget-summary';

export async function fetchBudget(url: string | undefined, token: string | undefined, atDelta: number) {
  const { id, cluster, cluster_name: name, privacy } = await withRouterNode(url, token, (node) => node.status());
  if (privacy === null)
    throw new CommandError(`${id} cannot report its budget until it has received the fleet's policy`);
  const rho = {
    budget: privacy.budget_rho,
    spent: privacy.spent_rho,
    open: privacy.open_rho,
    request: privacy.request_rho ?? null,
    remaining: privacy.remaining_rho,
  };
  const { sampling } = privacy;
  // The charge of a sampled round converts as usual only for one request, and only at the node's own delta.
  const isRestricted = (of: string): boolean =>
    sampling !== undefined && (of === 'request' ? atDelta !== privacy.delta : of !== 'remaining');
  const epsilons = Object.entries(rho).map(([of, value]) => [
    of,
    value === null ? null : (isRestricted(of) ? sampledWindowEpsilon : rhoToEpsilon)(value, atDelta),
  ]);
  const epsilon = { delta: atDelta, ...(Object.fromEntries(epsilons) as typeof rho) };
  return {
    id,
    cluster: name ?? cluster,
    summary: summariseSpending(privacy, epsilon),
    // Older nodes omit this field and only enforce the window.
    protects: privacy.protects ?? 'window',
    protected: privacy.protected ?? null,
    window_days: privacy.window_days ?? null,
    rho,
    epsilon,
    ...(sampling && { sampling: { ...sampling, delta: privacy.delta } }),
  };
}
