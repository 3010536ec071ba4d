/** Runs every detector of a node, for the list of problems that its page, `secagg status` and `secagg doctor` show. */
import { type RouterNodeStatus as Status } from '@secagg/client';
import { type Condition } from '@secagg/conditions/condition';
import { type Reports } from '@secagg/gateway-formats/report-counts';
import { type RejectedScrapes } from '@secagg/host/monitor/rejected-scrapes';
import { checkExpiries } from '@secagg/host/tls/tls-expiry';
import { type Feature } from '@secagg/node-feature/main';
import { describeMissingPeriods } from '@secagg/protocol/internal/core/round/periods';
import { type Committee } from '../committee/committee';
import { type CoordinatorContact } from '../connection/coordinator-contact';
import { type RejectedBatches } from '../ingest/rejected-batches';
import { type Node } from '../node';
import { type BudgetForecast } from '../rounds/budget-forecast';
import { type ConversionConsent } from '../rounds/conversion-consent';
import { type Exposure } from '../rounds/exposure';
import { CONSENT_CHECK, type TermsConsent } from '../rounds/terms-consent';
import { type VectorService } from '../rounds/vector-service';
import { checkNames } from './name-problems';
import { listSymptoms } from './symptoms';
import { type AccountReport } from '../worker/account/account';
import { checkForgottenRounds } from '../rounds/forgotten-rounds';
import { type Participant } from '../rounds/participant';
import {
  checkResults,
  findUpcomingRound,
  readScheduleFacts,
  type ResultSchedule,
  type ScheduleSources,
} from '../rounds/result-schedule';
import { getRouterState } from '../rounds/router-state';
import { type StoreStatus } from '../worker/messages';
import { checkBudgetMode } from '../conditions/budget-mode';
import { clockOff, writesFailing } from '../conditions/machine-conditions';
import { describeGaps, seatRejected } from '../conditions/number-conditions';
import { checkPeriods } from '../conditions/period-problems';
import {
  laterAttempts,
  reportsLost,
  reportsRejected,
  scoresUnmatched,
  skippedEvaluations,
  unknownErrorTypes,
  unknownFinishReasons,
  unknownOperations,
  unverifiedTags,
} from '../conditions/report-conditions';
import {
  budgetExhausted,
  certificateEnds,
  noPeriods,
  quarantined,
  receiptNotHonoured,
  roundSkipped,
  totalsMissing,
} from '../conditions/round-conditions';
import { annotateWarning, type Warning } from '../conditions/warning-list';
import { checkCandidates } from '../conditions/changed-candidates';

const MIN_UNMATCHED_SCORES = 20;

export interface DetectorParts extends ScheduleSources, Pick<Node, 'certificates' | 'contact' | 'network' | 'tasks'> {
  readonly budgetForecast: BudgetForecast;
  readonly consent: ConversionConsent;
  readonly exposure: Exposure;
  readonly rejectedBatches: RejectedBatches;
  readonly rejectedScrapes: RejectedScrapes;
  readonly reports: Reports;
  readonly schedule: ResultSchedule;
  readonly terms: TermsConsent;
  readonly vectors: VectorService;
}

interface Sources {
  readonly router: DetectorParts;
  readonly participant: Participant;
  readonly committee?: Committee;
  readonly features: readonly Feature[];
}

/** The state from which the other fields of the status were built. */
interface Findings {
  readonly status: Status;
  readonly held: StoreStatus;
  readonly account: AccountReport | undefined;
  readonly notReady: readonly Condition[];
  readonly warnings: readonly Warning[];
  readonly signalNotes: readonly Condition[];
}

/** Conditions of the same severity are shown in this order. */
export function listConditions(sources: Sources, findings: Findings): Condition[] {
  const { router, participant, committee, features } = sources;
  const { status, held } = findings;
  const { config } = router;
  const state = router.store.journal.hasBegun ? getRouterState(router.store) : undefined;
  const policy = state?.view.policy.clusters.find(({ cluster }) => cluster === config.cluster);
  const missingPeriods = config.localFleet ? undefined : describeMissingPeriods(policy);
  const losses = router.reports.findLosses();
  const rejections = router.reports.findRejections();
  return [
    ...[...features].reverse().flatMap((feature) => feature.listAlarms?.(status) ?? []),
    // A wrong clock can make the fleet's documents appear to be expired, so show it first.
    ...(state ? checkClock(router.contact, state.view.policy.clock_tolerance_ms) : []),
    ...router.consent.listConditions(state?.view),
    ...router.terms.listConditions(findUpcomingRound(status)),
    ...findings.notReady,
    ...(held.failedWrites ? [writesFailing(held.failedWrites)] : []),
    ...router.tasks.listConditions('node_owner'),
    // The warning about vector rounds has the same reason, and is more precise.
    ...(router.vectors.findExhaustedBudget() ? [] : checkBudget(router.budgetForecast, status, state?.restoredAtMs)),
    ...(losses ? [reportsLost(losses)] : []),
    ...(rejections && (rejections.distortion || !losses) ? [reportsRejected(rejections)] : []),
    ...listNumberConditions(participant, committee),
    ...checkLastRejection(status, participant, findings.account),
    ...checkMembership(status),
    ...checkExpiries(router.certificates.list(), router.now(), 'node_owner'),
    ...(state ? checkForgottenRounds(state, config.cluster, router.now()) : []),
    ...listSymptoms(findings.account, status, readScheduleFacts(router), held.mixedNames, {
      batch: router.rejectedBatches.findSince(findings.account?.lastArrivalMs ?? null),
      badTokenAtMs: router.rejectedBatches.badTokenAtMs,
      findDeliveryError: (round) => router.network.findFailedAttempt(round),
      findRejection: (round) => router.store.rejectedRounds.find(config.cluster, round),
    }),
    ...checkPeriods(status),
    ...checkReports(status),
    ...(findings.account ? checkScores(held) : []),
    ...findings.warnings.map(annotateWarning),
    ...findings.signalNotes,
    ...checkResults(status),
    ...router.schedule.checkRetention(readScheduleFacts(router), config.observationRetentionHours),
    ...checkBudgetMode(policy, status.privacy),
    ...checkNames(held, state?.participations.values() ?? [], {
      unlisted: findings.account?.unlisted,
      successors: findings.account?.renamed?.unlisted,
      cluster: state && state.view.policy.clusters.length > 1 ? config.cluster : undefined,
    }),
    ...router.exposure.listProblems(),
    ...held.notes,
    ...(missingPeriods ? [noPeriods(missingPeriods)] : []),
    ...router.rejectedScrapes.listConditions('node_owner'),
    ...checkCandidates(state?.view, config, { nowMs: router.now(), createdAtMs: router.periods.findCreationTime() }),
    ...features.flatMap((feature) => feature.listConditions?.(status) ?? []),
  ];
}

/** The router and the member can be locked out for the same reason, so this lists only the larger gap of each kind. */
function listNumberConditions(participant: Participant, committee: Committee | undefined): Condition[] {
  const seat = committee?.findRejectedSeat();
  const gaps = [participant.gap, seat?.gap].flatMap((gap) => gap ?? []);
  return [...describeGaps(gaps), ...(seat && !seat.gap ? [seatRejected(seat)] : [])];
}

/** @param restoredAtMs when the node was last restored from a backup */
function checkBudget(
  budgetForecast: BudgetForecast,
  { privacy }: Status,
  restoredAtMs: number | undefined,
): Condition[] {
  if (!privacy || privacy.remaining_rho > 0) return budgetForecast.listConditions();
  return [
    budgetExhausted({ windowDays: privacy.window_days, restoredAtMs, blocksRound: budgetForecast.blocksNextRound() }),
  ];
}

function checkClock(contact: CoordinatorContact, toleranceMs: number): Condition[] {
  const aheadMs = contact.clock.findOffset(toleranceMs);
  return aheadMs === undefined ? [] : [clockOff({ aheadMs, toleranceMs })];
}

export function checkLastRejection(
  { last_refusal: rejection, participations }: Pick<Status, 'last_refusal' | 'participations'>,
  { wasLate, hadWrongClock, wasSuperseded }: Pick<Participant, 'wasLate' | 'hadWrongClock' | 'wasSuperseded'>,
  account: AccountReport | undefined,
): Condition[] {
  if (!rejection || participations.some(({ round }) => round > rejection.round)) return [];
  // `clock_off` hides this note until the clock has been corrected.
  if (hadWrongClock) {
    const problem = "its clock differed from the coordinator's at the time; it can join the next round";
    return [roundSkipped({ ...rejection, problem, isExpected: true })];
  }
  // `terms_weakened` hides this note until the owner has consented, or the operator has restored the terms.
  if (rejection.check === CONSENT_CHECK) {
    const problem = 'you had not accepted its terms at the time; it can join the next round';
    return [roundSkipped({ ...rejection, problem, isExpected: true })];
  }
  if (wasSuperseded) {
    const problem = "the fleet's policy or roster changed during that round; it can join the next round";
    return [roundSkipped({ ...rejection, problem, isExpected: true })];
  }
  if (rejection.check === 'carry.totals') return [totalsMissing(rejection)];
  // A node that has just started, joined, been restored or lost its store skips one round, and then joins the next one.
  const isNew = rejection.check === 'period.mark' && (participations.length === 0 || account?.isNew === true);
  return [roundSkipped({ ...rejection, isExpected: wasLate || isNew || rejection.check === 'round.since_restored' })];
}

function checkMembership({ id, quarantine, certificate, receipts_not_honoured: receipts }: Status): Condition[] {
  const conditions: Condition[] = [];
  if (quarantine) conditions.push(quarantined({ untilRound: quarantine.until_round }));
  if (receipts.length > 0) conditions.push(receiptNotHonoured({ count: receipts.length }));
  if (certificate?.is_due) conditions.push(certificateEnds({ id, ends: certificate.ends }));
  return conditions;
}

function checkReports({ reports }: Status): Condition[] {
  const conditions: Condition[] = [];
  if (reports?.unverified_marks) conditions.push(unverifiedTags({ calls: reports.unverified_marks }));
  if (reports?.later_attempts) conditions.push(laterAttempts({ attempts: reports.later_attempts }));
  if (hasNames(reports?.unknown_finish_reasons)) conditions.push(unknownFinishReasons(reports.unknown_finish_reasons));
  if (hasNames(reports?.unknown_error_types)) conditions.push(unknownErrorTypes(reports.unknown_error_types));
  if (hasNames(reports?.unknown_operations)) conditions.push(unknownOperations(reports.unknown_operations));
  if (hasNames(reports?.skipped_evaluations)) conditions.push(skippedEvaluations(reports.skipped_evaluations));
  return conditions;
}

/** Some scores always precede their requests for a moment. */
export function checkScores({ rowCounts: { scores, unknownScores: unmatched } }: StoreStatus): Condition[] {
  return unmatched >= Math.max(MIN_UNMATCHED_SCORES, scores / 10) ? [scoresUnmatched({ unmatched, scores })] : [];
}

const hasNames = (counts: Record<string, number> | undefined): counts is Record<string, number> =>
  Object.keys(counts ?? {}).length > 0;
