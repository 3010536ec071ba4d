/** The `budget` commands, which read the privacy spending from the ledger of a node or a coordinator. */
import { DEFAULT_DELTA } from '@secagg/dp-noise/internal';
import { command, group } from '../command';
import { cluster } from '../authority/directory/fleet-lookup';
import { delta, positiveCount, serviceUrl } from '../parse';
import { nodeArgument, tokenFile } from '../services';
import { fetchBudget, fetchBudgetHistory } from '../privacy/budget-report';
import { PRIVACY_FORMS } from '../terminal/forms/privacy';

export const budgetCommand = () =>
  group(
    'budget',
    'inspect the privacy budget of a router-node or a coordinator',
    command('show', 'show the total, spent and remaining budget', PRIVACY_FORMS['budget show'])
      .argument('[url]', 'URL of the router-node or the coordinator (default: the local node)', serviceUrl)
      .option('--cluster <name>', "with a coordinator, the cluster's name or hash (default: its only cluster)", cluster)
      .addOption(tokenFile())
      .option('--delta <d>', 'delta at which to report epsilon', delta, DEFAULT_DELTA)
      .action(fetchBudget),
    command(
      'history',
      'list charges, corrections and refunds in the ledger, latest first',
      PRIVACY_FORMS['budget history'],
    )
      .argument(...nodeArgument)
      .addOption(tokenFile())
      .option('--limit <n>', 'number of entries to list, at most 1000', positiveCount, 100)
      .option('--before <id>', 'list only entries before this id (next_before from the previous page)', positiveCount)
      .action(fetchBudgetHistory),
  );
