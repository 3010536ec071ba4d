/** The `budget` commands, which read a node's privacy spending from its ledger. */
import { command, group } from '../command';
import { delta, positiveCount } from '../parse';
import { nodeArgument, withRouterNode, tokenFile } from '../services';
import { fetchBudget } from '../privacy/node-budget';

export const budgetCommand = () =>
  group(
    'budget',
    'inspect the privacy budget of a router-node',
    command('show', 'show the total, spent and remaining budget')
      .argument(...nodeArgument)
      .addOption(tokenFile())
      .option('--delta <d>', 'delta at which to report epsilon', delta, 1e-6)
      .action((url, options) => fetchBudget(url, options.tokenFile, options.delta)),
    command('history', 'list charges, corrections and refunds in the ledger, latest first')
      .argument(...nodeArgument)
      .addOption(tokenFile())
      .option('--limit <n>', 'number of entries to list, at most 1000', positiveCount, 100)
      .option('--before <id>', 'list only entries before this id (next_before from the previous page)', positiveCount)
      .action((url, { tokenFile: token, limit, before }) =>
        withRouterNode(url, token, (node) => node.budgetHistory({ limit, before })),
      ),
  );
