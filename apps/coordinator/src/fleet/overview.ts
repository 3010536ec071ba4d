/** Builds the overview of the fleet that the dashboard and `secagg status` display. */
import { type ClusterBudget, type Due, type ListedRound, type Overview } from '@secagg/client';
import { quorum } from '@secagg/crypto';
import {
  type CoordinatorState,
  documentsReport,
  epochInForce,
  type FleetView,
  isRenewalDue,
  waitingEnrolments,
} from '@secagg/protocol';
import { type ClusterPolicy } from '@secagg/schema';
import { MIN_ROUTERS_WITHOUT_SAMPLING } from '@secagg/schema/internal';
import { describeRegressions } from '../regressions/regression-overview';
import { type RuntimeState } from '../runtime-state';
import { budgetReport } from '../rounds/budget';
import { type Found, type NextFacts, obstacles } from '../rounds/next-round';
import { listWarnings } from '../rounds/plan-problems';
import { isTooSmallForRouting } from '../rounds/sampling';
import { type RouteParts } from '../routes/route';
import { listFirstSteps } from './first-steps';
import { listInvalidSenders } from './invalid-inputs';
import { eligibleRouters, listRosterRouters } from './routers';
import { quarantineRounds, suspicionReport } from './scores';

/** Two rounds cover both the latest round and the last finished round. */
const RECENT_ROUNDS = 2;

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
  const epoch = describeCommittee(state, sources.memberLiveness, nowMs);
  const { size, threshold } = view.policy.committee;
  const committee = { seats: size, to_decide: quorum(size, threshold), to_open: threshold };
  const approvals = waitingEnrolments(state, nowMs).map(({ enrolment }) => enrolment.id);
  const notReady = sources.readiness.problems();
  const clusters = await Promise.all(
    view.policy.clusters.map((policy) => describeCluster(state, sources, policy, withParties, nowMs)),
  );
  const routers = listRosterRouters(view).length;
  const due = [
    ...listFleetActions({ notReady, view, epoch, committee, approvals, nowMs }, withParties),
    ...clusters.flatMap((cluster) => cluster.due),
  ];
  return {
    id: context.identity.id,
    fleet: view.fleet,
    now: iso(nowMs),
    due: routers > 0 ? due : listFirstSteps(due),
    documents: {
      ...documentsReport(state, nowMs),
      ends: iso(Math.min(view.policy.not_after_ms, view.roster.not_after_ms)),
    },
    routers,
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

function describeCommittee(
  state: CoordinatorState,
  liveness: RouteParts['memberLiveness'],
  nowMs: number,
): Overview['epoch'] {
  const epoch = epochInForce(state, nowMs);
  if (!epoch) return null;
  liveness.getStatistics(state, nowMs);
  return {
    epoch: epoch.body.epoch,
    not_after: iso(epoch.body.not_after_ms),
    members: epoch.body.members.map(({ id }) => {
      const { lastMs, isAnswering } = liveness.get(id, nowMs);
      const idle = isAnswering === true && liveness.isIdle(id);
      return { party: id, last_seen: lastMs === undefined ? null : iso(lastMs), answers: isAnswering ?? null, idle };
    }),
  };
}

/** Returns the later of the scheduled time and the time that the budget allows a round, or null if that is unknown. */
function formatNextStart(dueMs: number, refusal: ClusterBudget['refusal']): string | null {
  if (!refusal) return iso(dueMs);
  return refusal.available_at === null ? null : iso(Math.max(dueMs, Date.parse(refusal.available_at)));
}

async function describeCluster(
  state: CoordinatorState,
  sources: RouteParts,
  { cluster, min_participants_per_group: least }: ClusterPolicy,
  withParties: boolean,
  nowMs: number,
): Promise<{ shown: Overview['clusters'][number]; due: Overview['due'] }> {
  const planned = sources.clusters.get(cluster);
  const plan = planned?.plan;
  const next = sources.triggers.next(cluster);
  const rounds = await sources.rounds.list(cluster, Number.MAX_SAFE_INTEGER, RECENT_ROUNDS);
  const regressions = await describeRegressions(state, sources, cluster);
  const served = await sources.served.get(cluster);
  const [published] = served ? await sources.rounds.listRecords([served]) : [];
  const budget = planned && budgetReport(state, planned, listWarnings(state, planned), nowMs);
  const hasPromise = budget !== undefined && typeof budget.without_noise !== 'number';
  const waiting = withParties ? sources.waiting.countWaiting(cluster) : null;
  const needed = plan ? plan.minParticipantsPerGroup * plan.groups : least;
  const declined = sources.routerActivity.declined(cluster, nowMs);
  const { suspects } = suspicionReport(cluster, sources.scores.of(cluster), quarantineRounds(state.view, cluster));
  const routers = eligibleRouters(state.view, cluster).length;
  const isTooNoisy = published !== undefined && plan !== undefined && isTooSmallForRouting(state.view, plan, routers);
  const findings = {
    suspects,
    invalidSenders: listInvalidSenders(state, cluster),
    declined,
    isTooNoisy,
    isWatching: plan?.watch !== undefined,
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
      ...listClusterActions({ cluster, isPlanned: !!plan, rounds, budget, ...findings, next, waiting, needed }),
      ...regressions.problems.map((problem) => listed({ ...problem, cluster })),
    ],
  };
}

/** Fills in the defaults for an entry in the list of action items that the dashboard and `secagg status` show. */
const listed = (found: Found): Due => ({ severity: 'due', command: null, cluster: null, ...found });

const date = (ms: number): string => new Date(ms).toISOString().slice(0, 10);

/** Formats a list of names, truncated after the first three. */
const names = (all: readonly string[]): string =>
  all.length > 3 ? `${all.slice(0, 3).join(', ')} and ${all.length - 3} more` : all.join(', ');

export interface FleetFacts {
  readonly notReady: readonly Pick<Due, 'reason' | 'detail' | 'action'>[];
  readonly view: FleetView;
  readonly epoch: Overview['epoch'];
  readonly committee: Overview['committee'];
  /** The parties that are waiting for approval. */
  readonly approvals: readonly string[];
  readonly nowMs: number;
}

/** @param withNames Whether the caller may see which members are missing. */
export function listFleetActions(facts: FleetFacts, withNames: boolean): Due[] {
  const { notReady, view, approvals, nowMs } = facts;
  const found: Found[] = [
    ...notReady.map(({ reason, detail, action }) => ({ reason, detail, action, severity: 'broken' as const })),
    ...committee(facts, withNames),
    ...renewals(view, nowMs),
  ];
  if (approvals.length > 0)
    found.push({
      reason: 'approval',
      detail:
        `${approvals.length === 1 ? '1 party is' : `${approvals.length} parties are`} waiting for approval: ` +
        `${names(approvals)}`,
      action: "confirm the party's key with its owner, then approve it",
      command: 'secagg routers list',
    });
  return found.map(listed);
}

function committee({ epoch, committee: { to_decide: quorum } }: FleetFacts, withNames: boolean): Found[] {
  if (!epoch)
    return [
      {
        reason: 'no_epoch',
        detail: 'there is no committee, so no round can start',
        action:
          'start the nodes that the policy lists as committee candidates, each with a store key; ' +
          'an epoch begins once all seats are filled',
        severity: 'broken',
      },
    ];
  const silent = epoch.members.filter(({ answers }) => answers === false).map(({ party }) => party);
  const idle = epoch.members.filter((member) => member.idle).map(({ party }) => party);
  const isEnough = epoch.members.length - silent.length - idle.length >= quorum;
  const severity = isEnough ? 'due' : 'broken';
  const these = (parties: readonly string[]) => (withNames ? `: ${names(parties)}` : '');
  const found: Found[] = [];
  if (silent.length > 0)
    found.push({
      reason: 'members_silent',
      detail: `${silent.length} of ${epoch.members.length} committee members are not responding${these(silent)}`,
      action: isEnough
        ? 'restart them; rounds continue, but fewer additional failures can be tolerated'
        : 'restart them or check their logs; too few members remain to decide a round',
      severity,
    });
  if (idle.length > 0)
    found.push({
      reason: 'members_idle',
      detail:
        `${idle.length} of ${epoch.members.length} committee members are online ` +
        `but not reporting on rounds${these(idle)}`,
      action:
        'start a new epoch if they have lost their seat data; if they reject the round, their logs give the reason',
      command: 'secagg epoch start',
      severity,
    });
  return found;
}

/** Lists documents and certificates that are due for renewal. Expired documents are reported by the readiness check. */
function renewals({ policy, roster, certificates, revoked }: FleetView, nowMs: number): Found[] {
  const isDue = (fromMs: number, endsMs: number): boolean => endsMs > nowMs && isRenewalDue(fromMs, endsMs, nowMs);
  const found: Found[] = [];
  for (const [what, { issued_at_ms: fromMs, not_after_ms: endsMs }] of Object.entries({ policy, roster }))
    if (isDue(fromMs, endsMs))
      found.push({
        reason: 'ends_soon',
        detail: `the ${what} expires on ${date(endsMs)}`,
        action: 'sign and publish the next version',
        command: `secagg fleet ${what} --help`,
      });
  const ending = [...certificates.values()].filter(
    ({ serial, not_before_ms: fromMs, not_after_ms: endsMs }) =>
      !revoked.has(serial) && isRenewalDue(fromMs, endsMs, nowMs),
  );
  if (ending.length > 0)
    found.push({
      reason: 'certificate_ends',
      detail:
        'certificates have expired or will expire soon: ' +
        `${names(ending.map(({ id, not_after_ms: endsMs }) => `${id} on ${date(endsMs)}`))}`,
      action: 'renew all certificates that are due, or revoke those of parties that have left',
      command: 'secagg fleet renew',
    });
  return found;
}

export interface ClusterFacts extends Omit<NextFacts, 'isInProgress'> {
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

export function listClusterActions(facts: ClusterFacts): Due[] {
  const { cluster, rounds, budget, suspects, invalidSenders = [] } = facts;
  const found: Found[] = [];
  const last = rounds.find(({ finished_at: at }) => at !== null);
  const limits = [...(facts.declined ?? [])].flatMap((check) => LIMITS[check] ?? []);
  if (limits.length > 0)
    found.push({
      reason: 'routers_decline',
      detail: `nodes declined the last round because of their local limits: ${limits.join('; ')}`,
      action: "change the plan to fit these limits, or ask the nodes' owners to relax them",
    });
  // Omit the advice about missing participants if the nodes have already reported why they declined.
  if (last?.advice && !(limits.length > 0 && last.advice.reason === 'insufficient_participants'))
    found.push({
      ...last.advice,
      detail: `round ${last.round}: ${last.advice.detail}`,
      ...(facts.isWatching &&
        last.advice.reason === 'all_withheld' && {
          action: 'keep the schedule, because the detection of regressions also uses withheld values',
          severity: 'note',
        }),
    });
  if (invalidSenders.length > 0)
    found.push({
      reason: 'invalid_inputs',
      detail:
        `${invalidSenders.length === 1 ? '1 router' : `${invalidSenders.length} routers`} sent an invalid input, ` +
        `which was excluded from the result: ${names(invalidSenders)}`,
      action: "contact the router's operator, because its software was modified or its key was stolen",
      command: 'secagg evidence list --help',
    });
  if (suspects.length > 0)
    found.push({
      reason: 'suspects',
      detail:
        `${suspects.length === 1 ? '1 router was' : `${suspects.length} routers were`} flagged ` +
        `in too many rounds: ${names(suspects)}`,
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
  const isInProgress = rounds.some(({ finished_at: at }) => at === null);
  return [...found, ...obstacles({ ...facts, isInProgress })].map((each) => listed({ ...each, cluster }));
}
