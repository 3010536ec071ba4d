/** Builds the overview of the fleet that the dashboard and `secagg status` display. */
import { type Condition } from '@secagg/conditions/condition';
import { type ClusterBudget, type Overview } from '@secagg/coordinator-api/coordinator/replies';
import { type FleetCommands } from '@secagg/host/fleet-commands';
import { listAbsent, pastRounds } from '@secagg/protocol/internal/core/coordinator/past-rounds';
import { type CoordinatorState } from '@secagg/protocol/internal/core/coordinator/state';
import { documentsReport } from '@secagg/protocol/internal/core/fleet/freshness';
import { roundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { type RejectedScrapes } from '@secagg/host/monitor/rejected-scrapes';
import { type TriggeredCluster } from '../cluster-config';
import { formatTime } from '../conditions/format';
import { inCluster, listDue } from '../conditions/render';
import { type Excuse } from '../conditions/round-conditions';
import { type Config } from '../config';
import { type RouterActivity } from '../fleet/router-activity';
import { type SiteCertificate } from '../monitoring/site-certificate';
import { type LiveClusters } from '../planning/clusters';
import { type RegressionReports } from '../results/regression-reports';
import { type RoundLister, type ServedSignals } from '../results/results';
import { describeRegressions } from './regression-overview';
import { type RuntimeState } from '../state/runtime-state';
import { withPeriodMinimum } from '../planning/periods';
import { checkPeriods, type ClusterFacts, listClusterFindings } from './cluster-findings';
import { checkCommitteeSize } from './committee-size';
import { type Contacts, listNodes } from '../fleet/contacts';
import { listFirstSteps } from './first-result';
import { checkFirstSteps } from './first-steps';
import { assessHealth, type ClusterHealth, type HealthSources } from './health';
import { listInvalidSenders } from '../fleet/invalid-inputs';
import { checkEvidence } from './recent-evidence';
import { checkRoundAttendance, explainAbsences, findAbsences } from '../fleet/round-attendance';
import { eligibleRouters, listRosterRouters } from '../fleet/routers';

/** Two rounds cover both the latest round and the last finished round. */
const RECENT_ROUNDS = 2;

const iso = (ms: number): string => new Date(ms).toISOString();

export interface OverviewSources extends HealthSources, ClusterOverviewSources {
  readonly listStorageConditions: () => Condition[];
  readonly rejectedScrapes: RejectedScrapes;
  readonly siteCertificate: SiteCertificate;
}

/** @param withParties Whether the caller may see which parties are present and which are missing. */
export async function buildOverview(
  runtime: RuntimeState,
  sources: OverviewSources,
  withParties: boolean,
): Promise<Overview> {
  const { journal, context, tasks, now } = runtime;
  const { state } = journal;
  const { view } = state;
  const nowMs = now();
  sources.memberLiveness.updateIdleMembers(state, nowMs);
  const { committee, epoch, ...health } = assessHealth(state, sources, { withParties, nowMs });
  const clusters = await Promise.all(
    health.clusters.map((cluster) => describeCluster(state, sources, cluster, withParties, nowMs)),
  );
  const roster = new Set(listRosterRouters(view));
  const needed = Math.max(1, ...health.clusters.map((cluster) => cluster.needed));
  const conditions = [
    ...health.conditions,
    ...sources.listStorageConditions(),
    ...tasks.listConditions('operator', withParties),
    ...sources.siteCertificate.listConditions(nowMs, withParties),
    ...(withParties ? sources.rejectedScrapes.listConditions('operator') : []),
    ...checkEvidence(state, withParties, nowMs),
    ...clusters.flatMap((cluster) => cluster.conditions),
  ];
  if (!sources.config.localFleet) conditions.push(...checkCommitteeSize(view));
  const contacts = listNodes(view).map((party) => {
    const { lastMs, isConnected } = sources.contacts.get(party, nowMs);
    const version = roster.has(party) ? (sources.routerActivity.get(party).version ?? null) : undefined;
    const declines = view.policy.clusters
      .map(({ cluster }) => sources.contacts.findDecline(view, cluster, party, nowMs))
      .find((decline) => decline !== undefined);
    return { party, last_seen: formatTime(lastMs), in_contact: isConnected ?? null, declines, version };
  });
  const { executable } = sources.commands;
  return {
    id: context.identity.id,
    fleet: view.fleet,
    now: iso(nowMs),
    due: listDue([...checkFirstSteps(state, needed, conditions), ...conditions]),
    documents: {
      ...documentsReport(state, nowMs),
      ends: iso(Math.min(view.policy.not_after_ms, view.roster.not_after_ms)),
    },
    routers: roster.size,
    ...(withParties && { contacts }),
    ...(withParties && executable !== 'secagg' && { executable }),
    readers: view.policy.readers ?? 'anyone',
    committee,
    epoch: epoch && {
      ...epoch,
      members: withParties
        ? epoch.members
        : epoch.members.map(({ party }) => ({ party, last_seen: null, answers: null })),
    },
    clusters: clusters.map(({ shown }) => shown),
  };
}

/** Returns the later of the scheduled time and the time that the budget allows a round, or null if that is unknown. */
function formatNextStart(dueMs: number, refusal: ClusterBudget['refusal']): string | null {
  if (!refusal) return iso(dueMs);
  return refusal.available_at === null ? null : iso(Math.max(dueMs, Date.parse(refusal.available_at)));
}

/**
 * Finds a round that had too few contributions, and whose abort the committee has not signed yet. That can take many
 * minutes, because a restored node neither contributes nor votes.
 */
function findFailingRound({ rounds }: CoordinatorState, cluster: string): ClusterFacts['absent'] {
  for (const live of rounds.values()) {
    const { config } = live.verified;
    if (config.cluster !== cluster || live.phase !== 'aborting') continue;
    const { absent } = listAbsent(live);
    if (absent) return { round: config.round, ...absent };
  }
  return undefined;
}

function findExcuse(planned: TriggeredCluster | undefined): Excuse | undefined {
  if (planned?.trigger.kind === 'manual') return 'manual';
  return planned?.plan.watch ? 'watching' : undefined;
}

interface ClusterOverviewSources {
  readonly clusters: LiveClusters;
  /** The configuration at startup. Use `clusters` for the current clusters. */
  readonly config: Omit<Config, 'clusters'>;
  readonly commands: FleetCommands;
  readonly contacts: Contacts;
  readonly regressions: RegressionReports;
  readonly rounds: RoundLister;
  readonly routerActivity: RouterActivity;
  readonly served: ServedSignals;
}

async function describeCluster(
  state: CoordinatorState,
  sources: ClusterOverviewSources,
  { policy, budget, next, waiting, needed, canStart, canSucceed, isBlocked, conditions }: ClusterHealth,
  withParties: boolean,
  nowMs: number,
): Promise<{ shown: Overview['clusters'][number]; conditions: Condition[] }> {
  const { cluster } = policy;
  const planned = sources.clusters.get(cluster);
  const plan = planned && withPeriodMinimum(state.view, planned.plan);
  const { ended, aborted } = pastRounds(state, cluster);
  const rounds = await sources.rounds.list(cluster, Number.MAX_SAFE_INTEGER, RECENT_ROUNDS);
  const regressions = await describeRegressions(state, sources.clusters, sources.config, sources.regressions, cluster);
  const served = await sources.served.get(cluster);
  const [published] = served ? await sources.rounds.listRecords([served]) : [];
  const hasPromise = budget !== undefined && typeof budget.without_noise !== 'number';
  const declined = sources.routerActivity.declined(cluster, nowMs);
  const eligible = eligibleRouters(state.view, cluster);
  const routers = eligible.length;
  const failing = findFailingRound(state, cluster);
  const absent = failing ?? (aborted?.absent && { round: ended, ...aborted.absent });
  const attendance = await sources.rounds.readAttendance(cluster);
  const live = failing && state.rounds.get(roundKey(cluster, failing.round));
  const findings = {
    absences: live ? explainAbsences(live, sources, nowMs) : findAbsences(attendance, ended),
    invalidSenders: listInvalidSenders(state, cluster),
    declined,
    excuse: findExcuse(planned),
    failingRound: failing?.round,
    absent: withParties ? absent : undefined,
  };
  const absences = checkRoundAttendance(attendance, {
    eligible,
    explained: findings.invalidSenders,
    isConnected: (router) => sources.contacts.get(router, nowMs).isConnected === true,
    withNames: withParties,
  });
  // These commands contain paths of the operator's machine.
  const trafficCommands = withParties ? sources.commands.traffic : [];
  return {
    shown: {
      cluster,
      ...(withParties && plan?.name !== undefined ? { name: plan.name } : {}),
      planned: plan !== undefined,
      routers,
      waiting,
      needed,
      can_start: canStart,
      can_succeed: canSucceed,
      latest: rounds[0] ?? null,
      published: published ?? null,
      first_steps: listFirstSteps({
        policy,
        planned,
        canStart,
        isBlocked,
        latest: rounds[0],
        published,
        trafficCommands,
      }),
      regressions: regressions.status,
      budget_left: hasPromise ? (budget.rho.budget > 0 ? budget.rho.remaining / budget.rho.budget : 0) : null,
      next: next?.atMs !== undefined ? formatNextStart(next.atMs, budget?.refusal ?? null) : null,
    },
    conditions: inCluster(cluster, [
      ...listClusterFindings({ cluster, rounds, budget, ...findings }),
      ...conditions,
      ...absences,
      ...regressions.conditions,
      ...(sources.config.localFleet ? [] : checkPeriods(policy)),
    ]),
  };
}
