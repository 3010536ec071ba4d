/** The `start` command, which sets up and runs a single node that needs no fleet. */
import { command } from '../command';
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
} from '../enrolment/node-directory';
import { partyKey } from '../enrolment/party-key';
import { ignoreSecretsInGit, makeDirectory, withFileLock } from '../files';
import { CommandError } from '../output';
import { listenPort, parseText } from '../parse';
import { runNode } from '../programs';
import { getServiceUrl } from '../service-set-up';

export const startCommand = () =>
  command('start', 'set up a node that needs no fleet, unless the directory already has one, and run it')
    .option('--dir <directory>', 'directory for keys, configuration and data', parseText, STANDALONE_DIRECTORY)
    .option('--port <n>', 'loopback port to listen on (default: the configured port, or 8500)', listenPort)
    .action(async ({ dir: directory, port }, output) => {
      const config = getConfigPath(directory);
      makeDirectory(directory);
      if (await withFileLock(directory, () => setUp(directory, port)))
        output.err(`Wrote ${config}. The node learns only from your gateway until you run \`secagg join\`.`);
      output.err(`Spending ceiling: ${describeCeiling(config)}.`);
      const local = readLocalSetUp(directory);
      const hasPage = local.port && local.socketPath === undefined;
      return runNode(config, hasPage ? `See the results at ${getServiceUrl(local)}/dashboard/\n` : '');
    });

/** Returns true if the node is new. */
async function setUp(directory: string, port: number | undefined): Promise<boolean> {
  const before = readNodeSettings(directory);
  // Other commands find a running node by the port in its configuration.
  if (before && port !== undefined && port !== Number(before.port) && isNodeRunning(readLocalSetUp(directory)))
    throw new CommandError(
      `the node in ${directory} is already running; stop it to change its port, or pass --dir to set up another node`,
    );
  if (!before) {
    ignoreSecretsInGit(directory);
    await partyKey(directory, STANDALONE_PARTY);
  }
  const settings = before ?? { id: STANDALONE_PARTY, standalone: true, ...NEW_NODE_SETTINGS };
  if (!before || port !== undefined) writeNodeSettings(directory, { ...settings, ...(port !== undefined && { port }) });
  return !before;
}
