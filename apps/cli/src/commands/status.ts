import { existsSync } from 'node:fs';
import { CoordinatorClient, type Overview, ParentClient, type ParentCohorts, RouterNodeClient } from '@secagg/client';
import { SecaggError } from '@secagg/schema';
import { command } from '../command';
import { getConfigPath, NEW_NODE_SETTINGS, STANDALONE_DIRECTORY } from '../enrolment/node-directory';
import { clusterName, coordinatorUrl, getDefaultFleet, urlArgument } from '../fleet-lookup';
import { CommandResult, ExitWithStatus } from '../output';
import { getServiceUrl, readOwnToken, readServiceSetUp } from '../service-set-up';
import { withClient } from '../services';

const DEGRADED = 2;

export const statusCommand = () =>
  command(
    'status',
    'summarise a fleet, a parent of cohorts or the node of `secagg start`; exits with status 0 if it is healthy, 2 ' +
      'if it needs attention, and 1 if it is unreachable',
  )
    .argument(...urlArgument)
    .action((url) => {
      const hasFleet = url !== undefined || getDefaultFleet().findRecord() !== undefined;
      const config = getConfigPath(STANDALONE_DIRECTORY);
      const report = !hasFleet && existsSync(config) ? fetchNodeReport(config) : fetchReport(coordinatorUrl(url));
      return report.catch((error: unknown) => {
        throw new ExitWithStatus(1, error);
      });
    });

async function fetchNodeReport(config: string): Promise<CommandResult> {
  const setUp = { port: NEW_NODE_SETTINGS.port, ...readServiceSetUp(process.env, config) };
  const url = getServiceUrl(setUp);
  const status = await withClient(new RouterNodeClient({ url, token: readOwnToken(setUp) }), (node) => node.status());
  const { id, standalone, not_ready: problems = [], warnings = [], scores } = status;
  return answer(problems.length === 0, status, (state) => [
    `node ${id}: ${state}`,
    '',
    `fleet      ${standalone ? 'none' : (status.fleet ?? 'not contacted yet')}`,
    `last day   ${scores?.routed_requests ?? 0} requests routed, ${scores?.received ?? 0} scores received`,
    `page       ${url}/dashboard/`,
    ...[...problems, ...warnings].flatMap(({ detail, action }) => ['', `  ${detail}`, `    -> ${action}`]),
  ]);
}

async function fetchReport(url: string): Promise<CommandResult> {
  try {
    return reportFleet(await withClient(new CoordinatorClient({ url }), (client) => client.overview()));
  } catch (error) {
    if (!(error instanceof SecaggError) || error.code !== 'not_found') throw error;
    return reportParent(await withClient(new ParentClient({ url }), (client) => client.cohorts()));
  }
}

const answer = (isHealthy: boolean, json: object, formatLines: (state: string) => string[]): CommandResult => {
  const state = isHealthy ? 'well' : 'degraded';
  return new CommandResult(
    { state, ...json },
    formatLines(state).join('\n'),
    isHealthy ? undefined : new ExitWithStatus(DEGRADED),
  );
};

const reportFleet = (overview: Overview): CommandResult =>
  answer(
    overview.due.every(({ severity }) => severity === 'note'),
    overview,
    (state) => formatLines(overview, state),
  );

const reportParent = (cohorts: ParentCohorts['cohorts']): CommandResult =>
  answer(
    cohorts.every(({ problem }) => problem === null),
    { cohorts },
    (state) => [
      `parent of ${cohorts.length} cohorts: ${state}`,
      '',
      ...cohorts.map(({ fleet, round, taken_at: taken, problem }) => {
        const latestRound = taken === null ? 'no round yet' : `round ${round}, received ${formatMinute(taken)}`;
        return `cohort     ${fleet}  ${latestRound}${problem === null ? '' : `; left out: ${problem}`}`;
      }),
    ],
  );

const formatMinute = (time: string): string => `${time.slice(0, 16).replace('T', ' ')} UTC`;

function formatLines(
  { fleet, due, documents, routers, committee, epoch, clusters }: Overview,
  state: string,
): string[] {
  const { seats, to_decide: toDecide, to_open: toOpen } = committee;
  return [
    `fleet ${fleet}: ${state}`,
    '',
    `documents  policy ${documents.policy}, roster ${documents.roster}, until ${formatMinute(documents.ends)}`,
    `routers    ${routers} on the roster`,
    `committee  ${epoch?.members.length ?? 0} of ${seats} seats; ${toDecide} decide a round, ${toOpen} open a sum`,
    `epoch      ${epoch ? `${epoch.epoch}, until ${formatMinute(epoch.not_after)}` : 'none'}`,
    ...clusters.map(
      (cluster) => `cluster    ${shortName(cluster.cluster)}  ${formatRound(cluster)}${formatBudget(cluster)}`,
    ),
    ...(due.length > 0 ? ['', 'To do:'] : []),
    ...due.flatMap(({ reason, detail, action, command, cluster }) => [
      `  ${reason}: ${cluster === null || clusters.length === 1 ? '' : `${shortName(cluster)}: `}${detail}`,
      `    -> ${action}${command === null ? '' : ` (${command})`}`,
    ]),
  ];
}

function shortName(cluster: string): string {
  const name = clusterName(cluster);
  return name === cluster ? cluster.slice(0, 12) : name;
}

type Cluster = Overview['clusters'][number];

function formatRound({ latest, next }: Cluster): string {
  const after = next === null ? '' : `, next ${formatMinute(next)}`;
  return latest
    ? `round ${latest.round} ${latest.phase}, ${latest.contributions} contributions${after}`
    : `no round yet${after}`;
}

const formatBudget = ({ budget_left: left }: Cluster): string =>
  left === null ? '' : `; ${Math.round(left * 100)}% of the budget left`;
