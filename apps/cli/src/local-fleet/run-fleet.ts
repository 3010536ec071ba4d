/**
 * Runs a fleet's coordinator, nodes and maintainer on this machine.
 *
 * The coordinator is a child process too, because a service ends its process on a signal, and the supervisor must wait
 * for the nodes. An existing fleet cannot become local, because that would use the invitations of other owners.
 */
import { resolve as resolvePath } from 'node:path';
import { encodeFleetCommands } from '@secagg/host/fleet-commands';
import { type FleetDirectory } from '../fleet-directory/fleet-directory';
import { maintainUntil } from '../authority/maintainer/loop';
import { runPass } from '../authority/maintainer/pass';
import { locateInvitations } from '../authority/membership/invitations';
import { makeDirectory, withFileLock } from '../base/files';
import { readInvitationFile } from '../invitation-format/invitation-file';
import { joinOnce } from '../joining/join';
import { getConfigPath, readNodeSettings } from '../node/node-directory';
import { ignoreHangup, stopsOnHangup } from '../base/hangup';
import { CommandError, type Output } from '../base/output';
import { TOKEN_FILE } from '../node/node-token';
import { withCoordinator } from '../requests/clients';
import { chooseMonitor, type Monitor } from './monitor';
import { chooseLocalLimits, formatLocalUrl, type LocalLayout, type LocalParty } from './options';
import { describeRunningFleet } from './preflight';
import { hasDeclarations } from './signal-options';
import { formatExecutable, listTrafficCommands } from './summary';
import { Supervisor } from './supervisor';
import { shareTrialToken } from './trial-token';

const STOP_SIGNALS = ['SIGINT', 'SIGTERM'] as const;
/** Outlasts another command's preflight check, which briefly acquires the lock. */
const LOCK_TIMEOUT_MS = 1000;

/**
 * Resolves after a signal has stopped the fleet.
 * @param onStarted called once every service is listening
 */
export async function runLocalFleet(
  directory: FleetDirectory,
  layout: LocalLayout,
  output: Output,
  onStarted: (monitor: Monitor) => Promise<void>,
): Promise<void> {
  for (const name of ['nodes', 'logs']) makeDirectory(directory.at(name));
  const run = async (): Promise<void> => {
    const stopping = new AbortController();
    let supervisor: Supervisor | undefined;
    try {
      await new Promise<void>((resolve, reject) => {
        // The listeners stay, because npx forwards a second copy of Ctrl-C.
        for (const signal of STOP_SIGNALS) process.on(signal, () => resolve());
        if (stopsOnHangup()) process.on('SIGHUP', () => resolve());
        else ignoreHangup(output.err);
        supervisor = new Supervisor(directory.at('logs'), (text) => output.err(text), reject);
        startServices(directory, layout, supervisor, output)
          .then(onStarted)
          .then(() => maintainUntil(directory, formatLocalUrl(layout.coordinator), output, stopping.signal))
          .catch(reject);
      });
    } finally {
      stopping.abort();
      await supervisor?.stop();
    }
  };
  // Two concurrent commands can both pass the preflight checks.
  await withFileLock(directory.at('nodes'), run, {
    timeoutMs: LOCK_TIMEOUT_MS,
    busyMessage: describeRunningFleet(directory),
  });
}

/** @returns where the coordinator serves its metrics */
async function startServices(
  directory: FleetDirectory,
  layout: LocalLayout,
  supervisor: Supervisor,
  output: Output,
): Promise<Monitor> {
  const { coordinator, nodes, declarations } = layout;
  const url = formatLocalUrl(coordinator);
  const config = resolvePath(directory.at('parties', 'coordinator', 'coordinator.json'));
  const monitor = await chooseMonitor(config, coordinator);
  const commands = { executable: formatExecutable(directory), traffic: listTrafficCommands(directory, layout) };
  await supervisor.start(coordinator.id, 'coordinator', config, {
    ...monitor.variables,
    ...encodeFleetCommands(commands),
  });
  const wereOpen = nodes.map(({ id }) => shareTrialToken(directory, id));
  if (wereOpen.includes(true))
    output.err(`the nodes now require the token in ${directory.at(TOKEN_FILE)}; give it to your gateways and scripts`);
  for (const node of nodes) await joinIfNeeded(directory, url, node, declarations);
  // Admit the nodes first, so that they need not poll for their certificates. The next pass repeats any warning.
  await withCoordinator(url, { directory }, (client) =>
    runPass(directory, client, { event: () => undefined, warn: () => undefined }),
  );
  await Promise.all(
    nodes.map(({ id }) => supervisor.start(id, 'router-node', getConfigPath(directory.at('nodes', id)))),
  );
  return monitor;
}

/** Joins a new node, and repeats `join` for a node whose declarations change. */
async function joinIfNeeded(
  directory: FleetDirectory,
  url: string,
  { id, port }: LocalParty,
  declarations: LocalLayout['declarations'],
): Promise<void> {
  const dir = directory.at('nodes', id);
  // Joining writes the settings last, so an interrupted attempt is repeated.
  const settings = readNodeSettings(dir);
  if (settings && hasDeclarations(settings, declarations)) return;
  const file = locateInvitations(directory, id);
  const token = readInvitationFile(file).get(id);
  if (!token)
    throw new CommandError(`${file} has no invitation for ${id}; run secagg routers invite ${id} --preapprove`);
  const limits = chooseLocalLimits(directory.policy().clusters[0].layout?.pairs);
  await joinOnce(url, { token }, { dir, ...declarations, ...(!settings && { port, settings: limits }) });
}
