/** Lists a service's problems for `status` and `doctor`, with the remedies worded for the person who reads them. */
import { existsSync } from 'node:fs';
import { type Due, type Overview, type RouterNodeStatus } from '@secagg/client';
import { type Actor, type Remedy, renderCondition } from '@secagg/conditions';
import { shellQuote } from '@secagg/host';
import { clusterName, getDefaultFleet } from './authority/directory/fleet-lookup';
import { getInstalledTarget } from './installed/target';
import { olderNode } from './status/conditions';
import { adaptRemedy } from './installed/advice';
import { getExecutable } from './executable';

/** The roles of a person who looks at a node. */
export const OWNERS: readonly Actor[] = ['node_owner', 'gateway_owner'];
const ACTORS: readonly string[] = [...OWNERS, 'operator', 'authority'];

/** The advised commands that query a node. Without a URL, they would query the local one. */
const NODE_COMMANDS = ['names', 'budget show', 'status'];

/** Returns the roles that the fleet directory gives the reader, if it belongs to this fleet. */
export function listFleetRoles(fleet: string | null | undefined): Actor[] {
  const directory = getDefaultFleet();
  if (!fleet || directory.findRecord()?.fleet !== fleet) return [];
  return existsSync(directory.at('authority.key')) ? ['operator', 'authority'] : ['operator'];
}

/**
 * Renders the remedies again, because a service knows neither the reader's roles nor the reader's shell. An earlier
 * service sends no remedies, and a later one may name an unknown actor, so their own text remains.
 */
function renderForReader(problem: Due, actors: readonly Actor[], selection: readonly string[] = []): Due {
  if (!problem.remedies?.every(({ actor }) => ACTORS.includes(actor))) return problem;
  const remedies = (problem.remedies as readonly Remedy[]).map((remedy) => selectNode(adaptRemedy(remedy), selection));
  const { reason, severity, detail, cluster } = problem;
  const condition = { reason, severity, detail, remedies, supersedes: [] };
  return { ...renderCondition(condition, { actors, quote: shellQuote }), cluster };
}

const selectNode = (remedy: Remedy, selection: readonly string[]): Remedy =>
  remedy.command && NODE_COMMANDS.includes(remedy.command.join(' '))
    ? { ...remedy, command: [...remedy.command, ...selection] }
    : remedy;

/** Builds the list for a node of a release that had none. */
const listLegacyProblems = ({ not_ready: notReady = [], warnings = [] }: RouterNodeStatus): Due[] => [
  ...[
    ...notReady.map((problem) => ({ ...problem, severity: 'broken' as const })),
    ...warnings.map(({ code, detail, action }) => ({ reason: code, detail, action, severity: 'due' as const })),
  ].map((problem) => ({ ...problem, command: null, cluster: null })),
  renderCondition(olderNode(), { actors: OWNERS, quote: shellQuote }),
];

/** @param selection the arguments with which a command reaches this node */
export function listNodeProblems(status: RouterNodeStatus, selection: readonly string[] = []): Due[] {
  const actors = [...OWNERS, ...listFleetRoles(status.fleet)];
  return (status.due ?? listLegacyProblems(status)).map((problem) => renderForReader(problem, actors, selection));
}

/**
 * Names the cluster in each problem if the fleet has several.
 * @param owner the reader's role, if the command's settings show it
 */
export function listFleetProblems({ fleet, due, clusters, contacts }: Overview, owner?: Actor): Due[] {
  // The coordinator does not show the contacts to a member, or to a command that reads with its own key.
  const isOperator = owner === 'operator' || contacts !== undefined || getInstalledTarget()?.role === 'coordinator';
  const actors: Actor[] = isOperator ? ['operator', ...listFleetRoles(fleet)] : listFleetRoles(fleet);
  return due
    .map((problem) => renderForReader(problem, actors))
    .map((problem) =>
      problem.cluster === null || clusters.length === 1
        ? problem
        : { ...problem, detail: `${formatCluster(problem.cluster)}: ${problem.detail}` },
    );
}

/** Matches the start of a command, together with any request to another party that precedes it. */
const COMMAND_START = /(\bask the .*?)?\(secagg /g;

/**
 * Starts each command in parentheses as the reader started this one, such as with `npx`. The first command after a
 * request is unchanged, because another party may run it on another machine.
 */
export const withExecutable = (action: string): string =>
  action.replace(COMMAND_START, (text, request?: string) => (request ? text : `(${getExecutable()} `));

export function formatCluster(cluster: string): string {
  const name = clusterName(cluster);
  return name === cluster ? cluster.slice(0, 12) : name;
}
