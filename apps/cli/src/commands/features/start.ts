/** The `start` command, which sets up and runs a single node that needs no fleet. */
import { DEFAULT_LIMITS } from '@secagg/comparison/budget';
import { GOALS, MAX_TOLERANCE } from '@secagg/comparison/evaluation';
import { KEY_VARIABLE } from '@secagg/gateway-client';
import { formatHookVariables, getGatewayUrl } from '@secagg/host/gateway-lines';
import { command } from '../command';
import { describeComparisons, parseTraffic } from '../../features/compare/node-set-up';
import { dollars, parseGatewayUrl, shareUpTo } from '../../features/compare/options';
import { warnAboutDataOverride } from '../../node/data-override';
import {
  describeCeiling,
  getConfigPath,
  readLocalSetUp,
  STANDALONE_DIRECTORY,
  warnAboutNewToken,
} from '../../node/node-directory';
import { makeDirectory, withFileLock } from '../../base/files';
import { nameList, listenPort, oneOf } from '../../base/parse';
import { runNode } from '../../base/executables';
import { findTokenFile } from '../../node/local-set-up';
import { canShowSecrets, describePage } from '../../node/page-link';
import { setUpStandalone } from '../../features/standalone';
import { FEATURE_FORMS } from './forms';
import { placePath, retainedFile } from '../../base/parameter-roles';

export const startCommand = () =>
  command(
    'start',
    'set up a node that needs no fleet, unless the directory already has one, and run it',
    FEATURE_FORMS.start,
  )
    .option('--dir <directory>', 'directory for keys, configuration and data', placePath, STANDALONE_DIRECTORY)
    .option('--port <n>', 'loopback port to listen on (default: the configured port, or 8500)', listenPort)
    .option('--gateway <url>', `compare models through this gateway, with the key in ${KEY_VARIABLE}`, parseGatewayUrl)
    .option('--judge <model>', 'the model that compares two answers')
    .option('--candidates <models>', 'the models to test, separated by commas', nameList)
    .option('--traffic <callers>', 'whose prompts may be compared: all, or key:ALIAS,team:ALIAS', parseTraffic)
    .option('--max-usd <dollars>', `cap on the cost of all tests (default: ${DEFAULT_LIMITS.maxUsd})`, dollars)
    .option('--goal <goal>', 'cost (the default) or quality', oneOf(...GOALS))
    .option('--tolerance <share>', 'acceptable excess of losses over wins, such as 5%', shareUpTo(MAX_TOLERANCE))
    .option('--prices <file>', 'JSON file with the prices that the gateway does not report', retainedFile)
    .action(async ({ dir: directory, port, json: _json, ...comparisons }, output) => {
      const config = getConfigPath(directory);
      makeDirectory(directory);
      const tokenWarnings = warnAboutNewToken(directory);
      const { isNew } = await withFileLock(directory, () => setUpStandalone(directory, port, comparisons));
      if (isNew) output.err(`Wrote ${config}. The node learns only from your gateway until you run \`secagg join\`.`);
      for (const warning of [...tokenWarnings, ...warnAboutDataOverride(directory)]) output.err(`warning: ${warning}`);
      output.err(`Spending ceiling: ${describeCeiling(config)}.`);
      const local = readLocalSetUp(directory);
      const showsToken = canShowSecrets(output) && Object.keys(comparisons).length > 0;
      output.err(describeComparisons(config, local.port, showsToken));
      const tokenFile = findTokenFile(local);
      if (tokenFile !== undefined && local.socketPath === undefined) {
        output.err('The node requires its token. For the LiteLLM hook or an example, set:');
        for (const line of formatHookVariables(getGatewayUrl(local), tokenFile)) output.err(`  ${line}`);
      }
      return runNode(config, describePage(local, output));
    });
