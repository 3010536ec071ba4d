/** Builds the overview of the fleet that the dashboard and `secagg status` display. */
import { type ClusterBudget, type Due, type ListedRound, type Overview } from '@secagg/client';
import { type CoordinatorState, documentsReport, pastRounds } from '@secagg/protocol';
import { describeMissingPeriods, listAbsent } from '@secagg/protocol/internal';
import { LAYOUT_V2_ROUND_VERSION, MIN_ROUTERS_WITHOUT_SAMPLING, PAIRS_ROUND_VERSION } from '@secagg/schema/internal';
import { describeRegressions } from '../regressions/regression-overview';
import { type RuntimeState } from '../runtime-state';
import { type Found, type NextFacts } from '../rounds/next-round';
import { withPeriodMinimum } from '../rounds/periods';
import { roundAdvice } from '../rounds/results';
import { isTooSmallForRouting } from '../rounds/sampling';
import { type RouteParts } from '../routes/route';
import { listNodes } from './contacts';
import { formatNames, formatTime, toDue } from './due';
import { withFirstSteps } from './first-steps';
import { assessHealth, type ClusterHealth } from './health';
import { listInvalidSenders } from './invalid-inputs';
import { eligibleRouters, listRosterRouters } from './routers';
import { quarantineRounds, suspicionReport } from './scores';

/** Two rounds cover both the latest round and the last finished round. */
const RECENT_ROUNDS = 2;

const SEVERITIES: readonly Due['severity'][] = ['broken', 'due', 'note'];

const supportsSignedLayouts = (version = ''): boolean => version.localeCompare('0.6.0', 'en', { numeric: true }) >= 0;

const iso = (ms: number): string => new Date(ms).toISOString();

/** @param withParties Whether the caller may see which parties are present and which are missing. */
export async function buildOverview(
  runtime: RuntimeState,
  sources: RouteParts,
  withParties: boolean,
): Promise<Overview> {
  const { journal, context, now } = runtime;
  const { state } = journal;
  const { view } = state;
  const nowMs = now();
  const { committee, epoch, ...health } = assessHealth(state, sources, withParties, nowMs);
  const clusters = await Promise.all(
    health.clusters.map((cluster) => describeCluster(state, sources, cluster, withParties, nowMs)),
  );
  const routers = listRosterRouters(view).length;
  const due = [...health.due, ...clusters.flatMap((cluster) => cluster.due)].sort(
    (a, b) => SEVERITIES.indexOf(a.severity) - SEVERITIES.indexOf(b.severity),
  );
  const contacts = listNodes(view).map((party) => {
    const { lastMs, isConnected } = sources.contacts.get(party, nowMs);
    return { party, last_seen: formatTime(lastMs), in_contact: isConnected ?? null };
  });
  return {
    id: context.identity.id,
    fleet: view.fleet,
    now: iso(nowMs),
    due: withFirstSteps(state, Math.max(1, ...health.clusters.map(({ needed }) => needed)), due),
    documents: {
      ...documentsReport(state, nowMs),
      ends: iso(Math.min(view.policy.not_after_ms, view.roster.not_after_ms)),
    },
    routers,
    ...(withParties && { contacts }),
    readers: view.policy.readers ?? 'anyone',
    not_upgraded: listRosterRouters(view).filter(
      (id) => !supportsSignedLayouts(sources.routerActivity.get(id).version),
    ),
    not_upgraded_for_pairs: listRosterRouters(view).filter(
      (id) => (sources.routerActivity.get(id).roundVersion ?? 0) < PAIRS_ROUND_VERSION,
    ),
    not_upgraded_for_layout_v2: listRosterRouters(view).filter(
      (id) => (sources.routerActivity.get(id).roundVersion ?? 0) < LAYOUT_V2_ROUND_VERSION,
    ),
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

async function describeCluster(
  state: CoordinatorState,
  sources: RouteParts,
  { policy, budget, next, waiting, needed, due }: ClusterHealth,
  withParties: boolean,
  nowMs: number,
): Promise<{ shown: Overview['clusters'][number]; due: Overview['due'] }> {
  const { cluster } = policy;
  const planned = sources.clusters.get(cluster);
  const plan = planned && withPeriodMinimum(state.view, planned.plan);
  const note = sources.config.localFleet ? undefined : describeMissingPeriods(policy);
  const { ended, aborted } = pastRounds(state, cluster);
  const rounds = await sources.rounds.list(cluster, Number.MAX_SAFE_INTEGER, RECENT_ROUNDS);
  const regressions = await describeRegressions(state, sources, cluster);
  const served = await sources.served.get(cluster);
  const [published] = served ? await sources.rounds.listRecords([served]) : [];
  const hasPromise = budget !== undefined && typeof budget.without_noise !== 'number';
  const declined = sources.routerActivity.declined(cluster, nowMs);
  const { suspects } = suspicionReport(cluster, sources.scores.of(cluster), quarantineRounds(state.view, cluster));
  const routers = eligibleRouters(state.view, cluster).length;
  // A fleet with a signed layout may not route at all. A node that does route warns its own operator.
  const isTooNoisy =
    published !== undefined &&
    plan !== undefined &&
    policy.layout === undefined &&
    isTooSmallForRouting(state.view, plan, routers);
  const failing = findFailingRound(state, cluster);
  const absent = failing ?? (aborted?.absent && { round: ended, ...aborted.absent });
  const findings = {
    suspects,
    invalidSenders: listInvalidSenders(state, cluster),
    declined,
    isTooNoisy,
    isWatching: plan?.watch !== undefined,
    isManual: planned?.trigger.kind === 'manual',
    isQuiet: due.some(({ reason }) => reason === 'low_traffic' || reason === 'pairs_closed'),
    failingRound: failing?.round,
    absent: withParties ? absent : undefined,
  };
  return {
    shown: {
      cluster,
      ...(withParties && plan?.name !== undefined ? { name: plan.name } : {}),
      planned: plan !== undefined,
      routers,
      waiting,
      needed,
      latest: rounds[0] ?? null,
      published: published ?? null,
      regressions: regressions.status,
      budget_left: hasPromise ? (budget.rho.budget > 0 ? budget.rho.remaining / budget.rho.budget : 0) : null,
      next: next?.atMs !== undefined ? formatNextStart(next.atMs, budget?.refusal ?? null) : null,
    },
    due: [
      ...listClusterActions({ cluster, rounds, budget, ...findings }),
      ...due,
      ...regressions.problems.map((problem) => toDue({ ...problem, cluster })),
      ...(note ? [toDue({ ...note, cluster })] : []),
    ],
  };
}

export interface ClusterFacts extends Pick<NextFacts, 'cluster' | 'budget'> {
  /** Recent rounds, latest first. */
  readonly rounds: readonly ListedRound[];
  readonly suspects: readonly string[];
  /** The routers that are proven to have sent an invalid input. */
  readonly invalidSenders?: readonly string[];
  /** The names of the local limits that cause active nodes to decline rounds. */
  readonly declined?: ReadonlySet<string>;
  /** True if the rounds have too much noise to improve routing. */
  readonly isTooNoisy?: boolean;
  readonly isWatching?: boolean;
  /** True if only an operator starts rounds. */
  readonly isManual?: boolean;
  /** True if the schedule's own advice explains why pairs are closed. */
  readonly isQuiet?: boolean;
  /** A round that is being aborted, because too few routers contributed. */
  readonly failingRound?: number | undefined;
  /** The routers that did not contribute to a round that had too few. `ids` may omit some of them. */
  readonly absent?: { readonly round: number; readonly count: number; readonly ids: readonly string[] } | undefined;
}

/** Maps the name of each limit check to an explanation that names the node's setting. */
const LIMITS: Readonly<Record<string, string>> = {
  'limits.round_cost': 'its cost exceeds `maxRoundRho`',
  'limits.sampling':
    'it is sampled, which their `maxDrawnEpsilon`, `sampledRounds`, `budgetDelta` or `budgetRho` does not allow',
  'limits.honest_quorum': 'its groups have fewer honest routers than `minHonestPerGroup`',
  'limits.noise': 'it has no noise, and `unsafeNoNoise` is not set',
  'limits.privacy_unit': 'its privacy unit differs from `privacyUnit`',
};

function formatAbsent({ absent }: ClusterFacts, round: number | undefined): string {
  if (!absent || absent.round !== round) return '';
  const { count, ids } = absent;
  return ` (no contribution from ${ids.join(', ')}${count > ids.length ? ` and ${count - ids.length} more` : ''})`;
}

/** Returns advice for an empty round that is no fault of the fleet. */
function excuseEmptyRound({ isWatching, isManual }: ClusterFacts): Partial<Found> {
  if (isManual) return { action: 'report more traffic to the nodes before you start the next round', severity: 'note' };
  if (!isWatching) return {};
  return {
    action: 'keep the schedule, because the detection of regressions also uses withheld values',
    severity: 'note',
  };
}

export function listClusterActions(facts: ClusterFacts): Due[] {
  const { cluster, rounds, budget, suspects, invalidSenders = [] } = facts;
  const found: Found[] = [];
  const last =
    facts.failingRound === undefined
      ? rounds.find(({ finished_at: at }) => at !== null)
      : {
          round: facts.failingRound,
          advice: roundAdvice({ phase: 'aborted', result: null }, 'insufficient_participants'),
        };
  const limits = [...(facts.declined ?? [])].flatMap((check) => LIMITS[check] ?? []);
  if (limits.length > 0)
    found.push({
      reason: 'routers_decline',
      detail: `nodes declined the last round because of their local limits: ${limits.join('; ')}${formatAbsent(facts, last?.round)}`,
      action: "change the plan to fit these limits, or ask the nodes' owners to relax them",
    });
  // Omit the advice about missing participants if the nodes have already reported why they declined.
  const superseded = [limits.length > 0 && 'insufficient_participants', facts.isQuiet && 'all_withheld'];
  if (last?.advice && !superseded.includes(last.advice.reason))
    found.push({
      ...last.advice,
      detail: `round ${last.round}: ${last.advice.detail}${formatAbsent(facts, last.round)}`,
      ...(last.advice.reason === 'all_withheld' && excuseEmptyRound(facts)),
    });
  if (invalidSenders.length > 0)
    found.push({
      reason: 'invalid_inputs',
      detail:
        `${invalidSenders.length === 1 ? '1 router' : `${invalidSenders.length} routers`} sent an invalid input, ` +
        `which was excluded from the result: ${formatNames(invalidSenders)}`,
      action: 'revoke the router, because its software was modified or its key was stolen',
      command: `secagg routers revoke ${invalidSenders.join(' ')}`,
    });
  if (suspects.length > 0)
    found.push({
      reason: 'suspects',
      detail:
        `${suspects.length === 1 ? '1 router was' : `${suspects.length} routers were`} flagged ` +
        `in too many rounds: ${formatNames(suspects)}`,
      action: 'check the scores and ask the operator what the gateway reports; it may be faulty or malicious',
      command: `secagg suspicion --cluster ${cluster}`,
    });
  if (typeof budget?.without_noise === 'number')
    found.push({
      reason: 'no_noise',
      detail: `round ${budget.without_noise} published exact values without noise, so there is no privacy guarantee`,
      action: 'set an epsilon in the plan, unless this is a trial',
      severity: 'note',
    });
  if (facts.isTooNoisy)
    found.push({
      reason: 'too_small_for_routing',
      detail: `with ordinary rounds and fewer than ${MIN_ROUTERS_WITHOUT_SAMPLING} routers, gateways route no better than alone`,
      action:
        'with LiteLLM, watch models for regressions instead; if the gateways only report, set `sampled` to false for the cluster',
      command: 'secagg cluster watch <models>',
      severity: 'note',
    });
  return found.map((each) => toDue({ ...each, cluster }));
}
