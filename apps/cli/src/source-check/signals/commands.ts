/** Formats the commands that create a proposed fleet, in production and as a trial on this machine. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { formatWithVariable } from '@secagg/host/shell-quote';
import { recommendQuorum } from '@secagg/protocol/internal/core/fleet/recommended-terms';
import { FLEET_NAME } from '../../authority/init/fleet-definition';
import { formatCommand } from '../../base/format-command';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { INVITATION_FILE, locateOwnInvitation } from '../../invitation-format/invitation-file';
import { type Proposal } from './propose-fleet';

/** Each local node is a process of its own. */
export const MAX_TRIAL_NODES = 10;
const TRIAL_NAME = 'signal-trial';
/** The trial avoids the default ports, because a production node must never receive the sample's requests again. */
const TRIAL_PORT = 8600;

/** `up` combines `coordinator` and `maintain` on one machine. Only the JSON has it, for existing scripts. */
export type FleetCommands = Readonly<Record<'init' | 'coordinator' | 'maintain' | 'up' | 'join', string>>;
export type TrialCommands = Readonly<Record<'up' | 'send' | 'round', string>>;

/** @param executable the command that runs the CLI on this machine. The server and the members use `secagg`. */
export function formatFleetCommands(
  { options, declarations }: Proposal,
  executable: string,
  defaultFleet: FleetDirectory,
): FleetCommands {
  const { owners, coordinator, nodes } = options;
  const hasOtherFleet = (defaultFleet.findRecord()?.fleet ?? FLEET_NAME) !== FLEET_NAME;
  const dir = hasOtherFleet || defaultFleet.belongsToParty() ? FLEET_NAME : undefined;
  const path = dir ?? defaultFleet.path;
  // One owner has a single file of invitations, from which `join` selects by the name of the node's directory.
  const invitation =
    owners === 'one'
      ? [`@${join(path, INVITATION_FILE)}`, '--dir', nodes[0]]
      : [`@${locateOwnInvitation(path, nodes[0])}`];
  const config = join(path, 'parties', 'coordinator', 'coordinator.json');
  return {
    init: formatCommand(executable, ['fleet', 'init', FLEET_NAME], { ...options, dir }),
    coordinator: formatWithVariable('SECAGG_CONFIG', config, 'secagg coordinator'),
    maintain: formatCommand(executable, ['fleet', 'maintain'], { dir }),
    up: formatCommand(executable, ['fleet', 'up', FLEET_NAME], { dir }),
    join: formatCommand('secagg', ['join', coordinator, ...invitation], { start: true, ...declarations }),
  };
}

/** @param paths the files of the sample, in the order of their signals */
export function formatTrialCommands(
  { options, declarations }: Proposal,
  paths: readonly string[],
  executable: string,
): TrialCommands {
  const dir = findUnusedPath(TRIAL_NAME);
  const nodes = options.nodes.slice(0, MAX_TRIAL_NODES);
  const { minParticipants, baseMinimum } = recommendQuorum({ owners: options.owners, nodes: nodes.length });
  const up = {
    local: true,
    dir,
    ...options,
    coordinator: `http://127.0.0.1:${TRIAL_PORT}`,
    nodes,
    // A local fleet has no periods, so it would otherwise plan for fewer routers and add more noise.
    minParticipants: minParticipants > baseMinimum ? minParticipants : undefined,
    everyS: undefined,
    ...declarations,
  };
  const files = paths.map((path) => (/^-./.test(path) ? `./${path}` : path));
  return {
    up: formatCommand(executable, ['fleet', 'up', TRIAL_NAME], up),
    // Several files in one command would go to different nodes.
    send: files.map((file) => formatCommand(executable, ['send', file], { dir })).join('\n'),
    round: formatWithVariable('SECAGG_FLEET_DIR', dir, `${executable} round start --wait`),
  };
}

/** `fleet up` rejects the directory of an earlier trial that had other options. */
function findUnusedPath(name: string): string {
  let path = name;
  for (let number = 2; existsSync(path); number++) path = `${name}-${number}`;
  return path;
}
