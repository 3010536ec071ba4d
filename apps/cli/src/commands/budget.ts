/** The `budget` commands, which read the privacy spending from the ledger of a node or a coordinator. */
import { DEFAULT_DELTA } from '@secagg/dp-noise/internal/accountant/default-delta';
import { command, group } from './command';
import { delta, positiveCount } from '../base/parse';
import { nodeArgument, tokenFile } from '../requests/clients';
import { fetchBudget, fetchBudgetHistory } from '../privacy/budget-report';
import { PRIVACY_FORMS } from '../terminal/forms/privacy';
import { cluster, FLEET_OR_NODE, fleetDir } from '../fleet-directory/fleet-options';
import { targetUrl } from '../base/parameter-roles';
import { NODE_READER } from '../target/scope';

export const budgetCommand = () =>
  group(
    'budget',
    'inspect the privacy budget of a router-node or a coordinator',
    command('show', 'show the total, spent and remaining budget', PRIVACY_FORMS['budget show'], NODE_READER)
      .argument('[url]', 'URL of the router-node or the coordinator (default: the local node)', targetUrl)
      .option('--cluster <name>', "with a coordinator, the cluster's name or hash (default: its only cluster)", cluster)
      .addOption(tokenFile())
      .option('--delta <d>', 'delta at which to report epsilon', delta, DEFAULT_DELTA)
      .addOption(fleetDir(FLEET_OR_NODE))
      .action((url, options, _output, target) => fetchBudget(url, options, target)),
    command(
      'history',
      'list charges, corrections and refunds in the ledger, latest first',
      PRIVACY_FORMS['budget history'],
      NODE_READER,
    )
      .argument(...nodeArgument)
      .addOption(tokenFile())
      .option('--limit <n>', 'number of entries to list, at most 1000', positiveCount, 100)
      .option('--before <id>', 'list only entries before this id (next_before from the previous page)', positiveCount)
      .addOption(fleetDir(FLEET_OR_NODE))
      .action((url, options, _output, target) => fetchBudgetHistory(url, options, target)),
  );
