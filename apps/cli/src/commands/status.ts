import {
  type Due,
  type Overview,
  ParentClient,
  type ParentCohorts,
  parseServiceUrl,
  RouterNodeClient,
  type RouterNodeStatus,
} from '@secagg/client';
import {
  describeEligibility,
  describeSpending,
  formatCandidateLines,
  listEntryNotes,
  recommendationsSchema,
} from '@secagg/comparison';
import { SecaggError } from '@secagg/schema';
import { command } from '../command';
import { formatContacts, formatMinute, listInvited } from '../authority/membership/contacts';
import { isStandaloneStopped, readLocalSetUp } from '../node/node-directory';
import { coordinatorUrl, getDefaultFleet } from '../authority/directory/fleet-lookup';
import { CommandResult, ExitWithStatus } from '../output';
import { serviceUrl } from '../parse';
import { formatAction, formatCluster, listFleetProblems, listNodeProblems, needsAttention } from '../problems';
import { getServiceUrl, isNode, readOwnToken, type SetUp } from '../service-set-up';
import { readToken, tokenFile, withClient, withCoordinator } from '../services';
import { describeReaders } from '../authority/policy/signed-terms/readers';

const DEGRADED = 2;
const CONFIG_IGNORED =
  'SECAGG_CONFIG is ignored because the fleet directory has precedence; ' +
  'to check the configured service, pass its URL or run secagg doctor';

export const statusCommand = () =>
  command(
    'status',
    'summarise a fleet, a parent of cohorts or a node; exits with status 0 if it is healthy, 2 ' +
      'if it needs attention, and 1 if it is unreachable',
  )
    .argument('[url]', "URL of the service (default: the fleet's coordinator, or else the local node)", serviceUrl)
    .addOption(tokenFile())
    .action(async (url, { tokenFile: file }, output) => {
      const token = file === undefined ? undefined : readToken(file);
      const hasFleet = url !== undefined || getDefaultFleet().findRecord() !== undefined;
      const local = hasFleet ? undefined : readLocalSetUp();
      const report =
        local && isNode(local) ? fetchLocalNodeReport(local, token) : fetchReport(coordinatorUrl(url), file, token);
      const ignoresConfig = url === undefined && hasFleet && Boolean(process.env.SECAGG_CONFIG);
      const result = await report.catch((error: unknown) => {
        // A failure must remain a single line, because scripts parse it.
        if (ignoresConfig && error instanceof Error) error.message += ` (${CONFIG_IGNORED})`;
        throw new ExitWithStatus(1, error);
      });
      if (ignoresConfig) output.err(`warning: ${CONFIG_IGNORED}`);
      return result;
    });

async function fetchLocalNodeReport(setUp: SetUp, token?: string): Promise<CommandResult> {
  if (isStandaloneStopped(setUp)) throw new SecaggError('unavailable', 'the node is not running; run secagg start');
  return fetchNodeReport(getServiceUrl(setUp), token ?? readOwnToken(setUp));
}

async function fetchNodeReport(url: string, token?: string): Promise<CommandResult> {
  const status = await withClient(new RouterNodeClient({ url, token }), (node) => node.status());
  const { id, standalone, scores } = status;
  const problems = listNodeProblems(status);
  const { shown, socketPath } = parseServiceUrl(url);
  return answer(!needsAttention(problems), status, (state) => [
    `node ${id}: ${state}`,
    '',
    ...formatRequests(status.requests),
    ...formatComparisons(status.comparisons),
    ...(status.shared_comparisons ? [status.shared_comparisons.summary, ''] : []),
    `fleet      ${standalone ? 'none' : (status.fleet ?? 'not contacted yet')}`,
    ...formatRegressions(status.regressions),
    ...(standalone || scores?.routed_requests || scores?.received
      ? [`last day   ${scores?.routed_requests ?? 0} requests routed, ${scores?.received ?? 0} scores received`]
      : []),
    socketPath === undefined ? `page       ${shown}/dashboard/` : `socket     ${socketPath}`,
    ...formatProblems(problems),
  ]);
}

const formatRequests = (requests: RouterNodeStatus['requests']): string[] =>
  requests ? [requests.summary, ...requests.not_counted.map(({ detail }) => `- ${detail}`), ''] : [];

function formatComparisons(comparisons: unknown): string[] {
  const report = recommendationsSchema.safeParse(comparisons).data;
  if (!report) return [];
  const entries = report.recommendations.flatMap((entry) => [
    entry.summary,
    ...formatCandidateLines(entry),
    ...listEntryNotes(entry),
    '',
  ]);
  return [
    ...(entries.length > 0 ? entries : [report.summary]),
    describeSpending(report),
    ...describeEligibility(report),
    ...report.caveats,
    '',
  ];
}

/** Tries each kind of service in turn. */
const fetchReport = (url: string, file?: string, token?: string): Promise<CommandResult> =>
  withCoordinator(url, { tokenFile: file }, (client) => client.overview())
    .then(reportFleet)
    .catch(
      ifNotFound(() => withClient(new ParentClient({ url, token }), (client) => client.cohorts()).then(reportParent)),
    )
    .catch(ifNotFound(() => fetchNodeReport(url, token)));

const ifNotFound = (next: () => Promise<CommandResult>) => (error: unknown) => {
  if (!(error instanceof SecaggError) || error.code !== 'not_found') throw error;
  return next();
};

const answer = (isHealthy: boolean, json: object, formatLines: (state: string) => string[]): CommandResult => {
  const state = isHealthy ? 'well' : 'degraded';
  return new CommandResult(
    { state, ...json },
    formatLines(state).join('\n'),
    isHealthy ? undefined : new ExitWithStatus(DEGRADED),
  );
};

function reportFleet(overview: Overview): CommandResult {
  const invited = listInvited(overview.contacts && getDefaultFleet().findRecord(), overview);
  const json = { ...overview, ...(invited.length > 0 && { invited }) };
  return answer(!needsAttention(overview.due), json, (state) => formatLines(overview, invited, state));
}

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

const formatProblems = (problems: readonly Due[]): string[] => [
  ...(problems.length > 0 ? ['', 'To do:'] : []),
  ...problems.flatMap((problem) => [`  ${problem.reason}: ${problem.detail}`, `    -> ${formatAction(problem)}`]),
];

function formatLines(overview: Overview, invited: readonly string[], state: string): string[] {
  const { fleet, documents, routers, committee, epoch, clusters } = overview;
  const { seats, to_decide: toDecide, to_open: toOpen } = committee;
  return [
    `fleet ${fleet}: ${state}`,
    '',
    `documents  policy ${documents.policy}, roster ${documents.roster}, until ${formatMinute(documents.ends)}`,
    `readers    ${describeReaders(overview)}`,
    `routers    ${routers} on the roster`,
    ...formatContacts(overview),
    ...(invited.length > 0 ? [`invited    ${invited.join(', ')} (not admitted yet)`] : []),
    `committee  ${epoch?.members.length ?? 0} of ${seats} seats; ${toDecide} decide a round, ${toOpen} open a sum`,
    `epoch      ${epoch ? `${epoch.epoch}, until ${formatMinute(epoch.not_after)}` : 'none'}`,
    ...clusters.flatMap((cluster) => [
      `cluster    ${formatCluster(cluster.cluster)}  ${formatRound(cluster)}${formatBudget(cluster)}`,
      ...formatRegressions(cluster.regressions),
    ]),
    ...formatProblems(listFleetProblems(overview)),
  ];
}

type Cluster = Overview['clusters'][number];

function formatRegressions(status: Cluster['regressions']): string[] {
  if (!status) return [];
  const { active, detection } = status;
  return [`models     ${active || 'No'} ${active === 1 ? 'regression' : 'regressions'} found. ${detection}`];
}

function formatRound({ latest, next }: Cluster): string {
  const after = next === null ? '' : `, next ${formatMinute(next)}`;
  return latest
    ? `round ${latest.round} ${latest.phase}, ${latest.contributions} contributions${after}`
    : `no round yet${after}`;
}

const formatBudget = ({ budget_left: left }: Cluster): string =>
  left === null ? '' : `; ${Math.round(left * 100)}% of the budget left`;
