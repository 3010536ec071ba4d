/** Reports the status of a fleet or a parent of cohorts. */
import { type Overview, type ParentCohorts } from '@secagg/client';
import { arrangeProblems } from '@secagg/conditions/layout';
import { describeReaders } from '@secagg/protocol/internal/policy/terms/readers';
import {
  describeExpiredInvitee,
  formatContacts,
  formatMinute,
  listExpiredInvitees,
  listInvited,
} from '../authority/membership/contacts';
import { type CommandResult, pluralise } from '../base/output';
import { formatCluster, listFleetProblems, listFleetRoles } from './problems';
import { type Target } from '../target/target';
import { buildReport, formatProblems, formatRegressions } from './report';

export function reportFleet(target: Target, overview: Overview): CommandResult<Overview> {
  const record = overview.contacts && target.fleet.findRecord();
  const invited = listInvited(record, overview);
  const expired = listExpiredInvitees(record, overview);
  const json = { ...overview, ...(invited.length > 0 && { invited }), ...(expired.length > 0 && { expired }) };
  return buildReport(overview.due, json, (state) => formatFleet(target, json, state));
}

export function reportParent({ cohorts, failing_tasks: tasks }: ParentCohorts): CommandResult<ParentCohorts> {
  const isDegraded = tasks.length > 0 || cohorts.some(({ problem }) => problem !== null);
  const json = { cohorts, failing_tasks: tasks };
  return buildReport(isDegraded ? [{ severity: 'due' }] : [], json, (state) => [
    `parent of ${pluralise(cohorts.length, 'cohort')}: ${state}`,
    '',
    ...cohorts.map(({ fleet, round, taken_at: taken, problem }) => {
      const latestRound = taken === null ? 'no round yet' : `round ${round}, received ${formatMinute(taken)}`;
      return `cohort     ${fleet}  ${latestRound}${problem === null ? '' : `; left out: ${problem}`}`;
    }),
    ...tasks.flatMap(({ reason, detail, action }) => ['', `${reason}: ${detail}`, `  -> ${action}`]),
  ]);
}

function formatFleet(
  target: Target,
  overview: Overview & { invited?: string[]; expired?: string[] },
  state: string,
): string[] {
  const { fleet, documents, routers, committee, epoch, clusters, invited = [], expired = [] } = overview;
  const { seats, to_decide: toDecide, to_open: toOpen } = committee;
  const problems = listFleetProblems(target, overview);
  const { leading, notes } = arrangeProblems(problems);
  const needsDirectory = problems.some(({ command }) => command !== null) && listFleetRoles(target, fleet).length === 0;
  return [
    `fleet ${fleet}: ${state}`,
    '',
    `documents  policy ${documents.policy}, roster ${documents.roster}, until ${formatMinute(documents.ends)}`,
    `readers    ${describeReaders(overview)}`,
    `routers    ${routers} on the roster`,
    ...formatContacts(overview),
    ...(invited.length > 0 ? [`invited    ${invited.join(', ')} (not admitted yet)`] : []),
    ...expired.map((id) => `expired    ${describeExpiredInvitee(id)}`),
    `committee  ${epoch?.members.length ?? 0} of ${seats} seats; ${toDecide} decide a round, ${toOpen} open a sum`,
    `epoch      ${epoch ? `${epoch.epoch}, until ${formatMinute(epoch.not_after)}` : 'none'}`,
    ...clusters.flatMap((cluster) => [
      `cluster    ${formatCluster(target, cluster.cluster)}  ${formatRound(cluster)}${formatBudget(cluster)}`,
      ...formatRegressions(cluster.regressions),
    ]),
    ...formatProblems(target, 'To do', leading),
    ...formatProblems(target, 'Notes', notes),
    ...(needsDirectory ? ['', 'Run these commands next to the fleet directory, or set SECAGG_FLEET_DIR.'] : []),
  ];
}

type ClusterOverview = Overview['clusters'][number];

function formatRound({ latest, next, can_succeed: canSucceed }: ClusterOverview): string {
  const after = next === null ? '' : `, next ${formatMinute(next)}${canSucceed === false ? ' (cannot succeed)' : ''}`;
  const values = latest?.result?.keys === 0 ? ' without any values' : '';
  return latest
    ? `round ${latest.round} ${latest.phase}${values}, ${pluralise(latest.contributions, 'contribution')}${after}`
    : `no round yet${after}`;
}

const formatBudget = ({ budget_left: left }: ClusterOverview): string =>
  left === null ? '' : `; ${Math.round(left * 100)}% of the budget left`;
