/** The `start` command, which sets up and runs a single node that needs no fleet. */
import { DEFAULT_LIMITS, GOALS, MAX_TOLERANCE } from '@secagg/comparison';
import { KEY_VARIABLE } from '@secagg/gateway-client';
import { command } from '../command';
import { type ComparisonOptions, describeComparisons, parseTraffic, setUpComparisons } from '../compare/node-set-up';
import { dollars, modelList, parseGatewayUrl, shareUpTo } from '../compare/options';
import {
  describeCeiling,
  getConfigPath,
  isNodeRunning,
  NEW_NODE_SETTINGS,
  readLocalSetUp,
  readNodeSettings,
  STANDALONE_DIRECTORY,
  STANDALONE_PARTY,
  writeNodeSettings,
} from '../node/node-directory';
import { partyKey } from '../node/party-key';
import { ignoreSecretsInGit, makeDirectory, withFileLock } from '../files';
import { CommandError } from '../output';
import { listenPort, oneOf, parseText } from '../parse';
import { runNode } from '../programs';
import { getServiceUrl } from '../service-set-up';

export const startCommand = () =>
  command('start', 'set up a node that needs no fleet, unless the directory already has one, and run it')
    .option('--dir <directory>', 'directory for keys, configuration and data', parseText, STANDALONE_DIRECTORY)
    .option('--port <n>', 'loopback port to listen on (default: the configured port, or 8500)', listenPort)
    .option('--gateway <url>', `compare models through this gateway, with the key in ${KEY_VARIABLE}`, parseGatewayUrl)
    .option('--judge <model>', 'the model that compares two answers')
    .option('--candidates <models>', 'the models to test, separated by commas', modelList)
    .option('--traffic <callers>', 'whose prompts may be compared: all, or key:ALIAS,team:ALIAS', parseTraffic)
    .option('--max-usd <dollars>', `cap on the cost of all tests (default: ${DEFAULT_LIMITS.maxUsd})`, dollars)
    .option('--goal <goal>', 'cost (the default) or quality', oneOf(...GOALS))
    .option('--tolerance <share>', 'acceptable excess of losses over wins, such as 5%', shareUpTo(MAX_TOLERANCE))
    .option('--prices <file>', 'JSON file with the prices that the gateway does not report')
    .action(async ({ dir: directory, port, json: _json, ...comparisons }, output) => {
      const config = getConfigPath(directory);
      makeDirectory(directory);
      const { isNew, isTokenNew } = await withFileLock(directory, () => setUp(directory, port, comparisons));
      if (isNew) output.err(`Wrote ${config}. The node learns only from your gateway until you run \`secagg join\`.`);
      output.err(`Spending ceiling: ${describeCeiling(config)}.`);
      const local = readLocalSetUp(directory);
      output.err(describeComparisons(config, local.port, isTokenNew));
      const hasPage = local.port && local.socketPath === undefined;
      return runNode(config, hasPage ? `See the results at ${getServiceUrl(local)}/dashboard/\n` : '');
    });

async function setUp(
  directory: string,
  port: number | undefined,
  comparisons: ComparisonOptions,
): Promise<{ isNew: boolean; isTokenNew: boolean }> {
  const before = readNodeSettings(directory);
  // Other commands find a running node by the port in its configuration.
  if (before && port !== undefined && port !== Number(before.port) && isNodeRunning(readLocalSetUp(directory)))
    throw new CommandError(
      `the node in ${directory} is already running; stop it to change its port, or pass --dir to set up another node`,
    );
  if (before && Object.keys(comparisons).length > 0 && isNodeRunning(readLocalSetUp(directory)))
    throw new CommandError(`the node in ${directory} is already running; stop it to change its comparisons`);
  const changes = { ...setUpComparisons(directory, comparisons, before ?? {}), ...(port !== undefined && { port }) };
  if (!before) {
    ignoreSecretsInGit(directory);
    await partyKey(directory, STANDALONE_PARTY);
  }
  const settings = before ?? { id: STANDALONE_PARTY, standalone: true, ...NEW_NODE_SETTINGS };
  if (!before || Object.keys(changes).length > 0) writeNodeSettings(directory, { ...settings, ...changes });
  return { isNew: !before, isTokenNew: 'tokenFile' in changes };
}
