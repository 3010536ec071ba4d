/** The `budget` commands, which read a node's privacy spending from its ledger. */
import { rhoToEpsilon } from '@secagg/dp-noise';
import { sampledWindowEpsilon } from '@secagg/dp-noise/internal';
import { command, group } from '../command';
import { CommandError } from '../output';
import { delta, positiveCount, serviceUrl } from '../parse';
import { withRouterNode, tokenFile } from '../services';
import { summariseSpending } from '../privacy/budget-summary';

const url = ['<url>', 'URL of the router-node', serviceUrl] as const;

export const budgetCommand = () =>
  group(
    'budget',
    'inspect the privacy budget of a router-node',
    command('show', 'show the total, spent and remaining budget')
      .argument(...url)
      .addOption(tokenFile())
      .option('--delta <d>', 'delta at which to report epsilon', delta, 1e-6)
      .action(async (url, { tokenFile: token, delta: atDelta }) => {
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
      }),
    command('history', 'list charges, corrections and refunds in the ledger, latest first')
      .argument(...url)
      .addOption(tokenFile())
      .option('--limit <n>', 'number of entries to list, at most 1000', positiveCount, 100)
      .option('--before <id>', 'list only entries before this id (next_before from the previous page)', positiveCount)
      .action((url, { tokenFile: token, limit, before }) =>
        withRouterNode(url, token, (node) => node.budgetHistory({ limit, before })),
      ),
  );
