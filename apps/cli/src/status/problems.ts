/** Lists a service's problems for `status` and `doctor`, with the remedies worded for the person who reads them. */
import { existsSync } from 'node:fs';
import { type Overview, type RouterNodeStatus } from '@secagg/client';
import { type Due } from '@secagg/coordinator-api/coordinator/replies';
import { type Actor, type Remedy } from '@secagg/conditions/condition';
import { renderCondition } from '@secagg/conditions/render';
import { shellQuote } from '@secagg/host/shell-quote';
import { clusterName } from '../fleet-directory/fleet-lookup';
import { getExecutable } from '../base/own-command';
import { type Target } from '../target/target';

/** The roles of a person who looks at a node. */
export const OWNERS: readonly Actor[] = ['node_owner', 'gateway_owner'];
const ACTORS: readonly string[] = [...OWNERS, 'operator', 'authority'];

/** The advised commands that query a node. Without a URL, they would query the local one. */
const NODE_COMMANDS = ['names', 'budget show', 'status'];

/** Maps the commands that run a service in a terminal to those that install and start it. */
const SERVICE_COMMANDS: Readonly<Record<string, readonly string[] | undefined>> = {
  'join URL @FILE --start': ['service', 'install', 'node', 'URL', '@FILE'],
  'join URL @FILE --dir DIRECTORY --unit request': ['service', 'install', 'node', 'URL', '@FILE', '--unit', 'request'],
  'fleet maintain': ['service', 'install', 'maintainer'],
};

/** Returns the roles that the fleet directory gives the reader, if it belongs to this fleet. */
export function listFleetRoles({ fleet: directory }: Target, fleet: string | null | undefined): Actor[] {
  if (!fleet || directory.findRecord()?.fleet !== fleet) return [];
  return existsSync(directory.at('authority.key')) ? ['operator', 'authority'] : ['operator'];
}

/**
 * Renders the remedies again, because a service knows neither the reader's roles nor the reader's shell. A later
 * release may name an unknown actor, so its own text remains.
 */
function renderForReader(
  target: Target,
  problem: Due,
  actors: readonly Actor[],
  selection: readonly string[] = [],
): Due {
  if (!problem.remedies?.every(({ actor }) => ACTORS.includes(actor))) return problem;
  const remedies = (problem.remedies as readonly Remedy[]).map((remedy) => adaptRemedy(target, remedy, selection));
  const { reason, title, severity, detail, cluster } = problem;
  const condition = { reason, title, severity, detail, remedies, supersedes: [] };
  return { ...renderCondition(condition, { actors, quote: shellQuote }), cluster };
}

function adaptRemedy({ selection: { unit } }: Target, remedy: Remedy, selection: readonly string[]): Remedy {
  const { command } = remedy;
  if (!command) return remedy;
  if (NODE_COMMANDS.includes(command.join(' '))) return { ...remedy, command: [...command, ...selection] };
  return { ...remedy, command: (unit && SERVICE_COMMANDS[command.join(' ')]) || command };
}

/** @param selection the arguments with which a command reaches this node */
export function listNodeProblems(target: Target, status: RouterNodeStatus, selection: readonly string[] = []): Due[] {
  const actors = [...OWNERS, ...listFleetRoles(target, status.fleet)];
  return status.due.map((problem) => renderForReader(target, problem, actors, selection));
}

/**
 * Names the cluster in each problem if the fleet has several.
 * @param owner the reader's role, if the command's settings show it
 */
export function listFleetProblems(target: Target, { fleet, due, clusters, contacts }: Overview, owner?: Actor): Due[] {
  // The coordinator does not show the contacts to a member, or to a command that reads with its own key.
  const isOperator = owner === 'operator' || contacts !== undefined || target.installed?.role === 'coordinator';
  const actors: Actor[] = [...(isOperator ? (['operator'] as const) : []), ...listFleetRoles(target, fleet)];
  return due
    .map((problem) => renderForReader(target, problem, actors))
    .map((problem) =>
      problem.cluster === null || clusters.length === 1
        ? problem
        : { ...problem, detail: `${formatCluster(target, problem.cluster)}: ${problem.detail}` },
    );
}

/** Returns what replaces `secagg` in a command for the reader. */
export const getCommandStart = (target: Target): string =>
  target.selection.fleetOrigin === 'option' ? target.select(getExecutable()) : getExecutable();

/** Matches the start of a command, together with any request to another party that precedes it. */
const COMMAND_START = /(\bask the .*?)?\(secagg /g;

/**
 * Starts each command in parentheses as the reader started this one, such as with `npx` or `--dir`. The first
 * command after a request is unchanged, because another party may run it on another machine.
 */
export function withExecutable(target: Target, action: string): string {
  const start = getCommandStart(target);
  return action.replace(COMMAND_START, (text, request?: string) => (request ? text : `(${start} `));
}

export function formatCluster({ fleet }: Target, cluster: string): string {
  const name = clusterName(cluster, fleet);
  return name === cluster ? cluster.slice(0, 12) : name;
}
