/**
 * Reports when the fleet last published a result, when the next round is due, and whether its result is overdue
 * (docs/design/adr/0160-overdue-results.md).
 *
 * The policy signs only the shortest period between rounds, and not the schedule. The node therefore combines the facts
 * that it has verified with hints, which are the coordinator's unsigned claims about its schedule. A malicious
 * coordinator can abuse the hints, so they affect only the status and the metrics, and never a round.
 */
import { type LatestRound, type RouterNodeStatus } from '@secagg/client';
import { type Condition } from '@secagg/conditions/condition';
import { clamp } from '@secagg/schema/internal/clamp';
import { formatDuration } from '@secagg/schema/internal/format-duration';
import { MINUTE_MS } from '@secagg/schema/internal/time-units';
import { type Node } from '../node';
import { type PeriodService } from './period-service';
import { type RouterStore } from '../store/router/router-store';
import { DAY_MS, HOUR_MS } from '../store/retention-limits';
import { retentionBelowPeriod } from '../conditions/period-conditions';
import { resultOverdue } from '../conditions/round-conditions';

/**
 * By default, rounds are four periods apart, and a coordinator waits at most that long after a failed round. A result is
 * overdue one period later, which allows the next round to finish.
 */
const MAX_WAIT_PERIODS = 4;
/** A round gets at least this long to finish, because it can last longer than a short period. */
const MIN_ROUND_ALLOWANCE_MS = 30 * MINUTE_MS;
/** Limits how long a coordinator can postpone the alert by claiming a deferral. */
const MAX_DEFERRAL_MS = 30 * DAY_MS;
/** The earliest age at which a result is old. */
const OLD_RESULT_MS = 3 * DAY_MS;
/** The longest period of a quiet fleet, which limits how far a hint can extend that age. */
const MAX_PERIOD_MS = 6 * DAY_MS;
/** A hinted time that is further than this from the present is ignored. An extreme value would not even be a valid date. */
const MAX_HINT_DISTANCE_MS = 400 * DAY_MS;
/** The coordinator starts the first period up to this much later, to include more nodes (docs/reference/rounds.md). */
export const MAX_START_DELAY_MS = 10 * MINUTE_MS;

const TO_COLLECT_REQUESTS = 'to collect more requests';
/**
 * Maps the reasons for which a working fleet defers a round to the purpose that the status states. Any other reason,
 * such as too few routers, is an outage that the node's owner needs to see, so it does not postpone the alert.
 */
const DEFERRAL_PURPOSES = new Map([
  ['budget', 'to spread its privacy budget'],
  ['all_withheld', TO_COLLECT_REQUESTS],
  ['low_traffic', TO_COLLECT_REQUESTS],
]);

export const NO_RESULT_ADVICE = '`secagg round result` shows any result that the fleet published earlier';

type Results = NonNullable<RouterNodeStatus['results']>;

interface DatedRound {
  readonly round: number;
  readonly timeMs: number;
}

/** The facts that the node has verified. */
export interface ScheduleFacts {
  /** The shortest time between rounds, or undefined if the policy signs none. */
  readonly periodMs: number | undefined;
  /** When the node could first expect results, or undefined if it is not on the roster. */
  readonly joinedAtMs: number | undefined;
  /** The round whose result the node serves. */
  readonly served: DatedRound | undefined;
  /** The time of the latest verified round. It is later than `served` if that round withheld every pair. */
  readonly verifiedAtMs: number | undefined;
  readonly verifiedRound: number | undefined;
  readonly nowMs: number;
}

/** The facts with which the node judges a hint. */
type HintFacts = Pick<ScheduleFacts, 'periodMs' | 'verifiedRound'> & Partial<Pick<ScheduleFacts, 'verifiedAtMs'>>;

/** The coordinator's unsigned description of its latest round, and of the round after it. */
type Hint = Partial<Pick<LatestRound, 'round' | 'phase' | 'next' | 'manual'>>;

/** A longer wait for the next round, which the node has accepted from a hint. It postpones the alert. */
interface Deferral {
  /** Why the fleet waits. It is undefined if the fleet's regular interval is simply longer than the signed period. */
  readonly purpose: string | undefined;
  /** True if the coordinator expects the longer period to collect enough requests. */
  readonly isQuiet: boolean;
  readonly untilMs: number;
  readonly seenAtMs: number;
}

export class ResultSchedule {
  /** True if the latest hint claims that the operator starts each round, so that there is no schedule. */
  private isManual = false;
  /** When the next round is due, according to the latest hint. */
  private hintedAtMs: number | undefined;
  /** The round that the latest hint describes. The round after it is due at `hintedAtMs`. */
  private hintedRound: number | undefined;
  /** The deferral outlives its hint, because the deferred round still has to finish. */
  private deferral: Deferral | undefined;
  /** The fleet's regular interval, according to the first hint that followed `round` without a deferral. */
  private interval: { readonly round: number | undefined; readonly lengthMs: number } | undefined;
  private firstRound: { readonly atMs: number; readonly seenAtMs: number } | undefined;

  /** Records when the coordinator expects the cluster's first round. */
  recordFirstRound(atMs: number | undefined, nowMs: number): void {
    this.firstRound = atMs !== undefined && isPlausibleTime(atMs, nowMs) ? { atMs, seenAtMs: nowMs } : undefined;
  }

  /**
   * Records the coordinator's latest hint.
   * @param facts without them, the hint cannot postpone the alert
   */
  recordHint(hint: Hint | undefined, nowMs: number, facts?: HintFacts): void {
    const next = hint?.next && isPlausibleTime(hint.next.at_ms, nowMs) ? hint.next : undefined;
    this.isManual = hint?.manual === true;
    this.hintedAtMs = next?.at_ms;
    this.hintedRound = hint?.round;

    if (!hint || !next || !facts) return;
    if (!this.canPostponeAlert(hint, facts)) return;
    this.deferral = readDeferral(next, facts.periodMs, nowMs) ?? this.deferral;
    // A later hint for the same round can include the delay of a round that is late.
    if (!next.put_off && facts.verifiedAtMs !== undefined && this.interval?.round !== hint.round)
      this.interval = { round: hint.round, lengthMs: next.at_ms - facts.verifiedAtMs };
  }

  /** Returns the `results` of the node's status. */
  describe(facts: ScheduleFacts): Results {
    const { served } = facts;
    const isPastDeadline = this.isPastDeadline(facts);
    const isOverdue = isPastDeadline && !this.isManual;
    // Once the result is overdue, the status ignores the hints and states when the missing round was due.
    const nextAtMs = isOverdue ? this.findRegularTime(facts) : this.findExpectedTime(facts);
    const outlook = this.isManual ? describeManualFleet(isPastDeadline) : this.describeNextRound(nextAtMs, facts);
    const lastResult = describeLastResult(facts);
    return {
      last: served ? { round: served.round, time: new Date(served.timeMs).toISOString() } : null,
      next_at: nextAtMs === undefined ? null : new Date(nextAtMs).toISOString(),
      is_overdue: isOverdue,
      summary: outlook === undefined ? lastResult : `${lastResult} ${outlook}`,
    };
  }

  /** Returns the age at which the served result is old, which is normally a day after the next round is due. */
  getMaxAgeMs({ periodMs = 0, served, verifiedAtMs = 0 }: ScheduleFacts): number {
    const { deferral } = this;
    const deferredMs = served && deferral ? deferral.untilMs - served.timeMs : 0;
    // A quiet fleet sometimes tries a shorter period, whose round opens no pair. Only verified rounds add that time.
    const trialMs = served && deferral?.isQuiet ? clamp(verifiedAtMs - served.timeMs, 0, MAX_PERIOD_MS) : 0;
    const waitMs = Math.min(Math.max(periodMs, deferredMs), trialMs + MAX_PERIOD_MS);
    return Math.max(OLD_RESULT_MS, waitMs + DAY_MS);
  }

  /** Warns if the fleet's rounds are further apart than its signed period, and this node deletes requests too early. */
  checkRetention({ periodMs, verifiedAtMs }: ScheduleFacts, retentionHours: number): Condition[] {
    if (periodMs === undefined || verifiedAtMs === undefined) return [];
    const deferral = this.findDeferralUntil(this.hintedAtMs);
    const isQuiet = deferral?.purpose === TO_COLLECT_REQUESTS;
    const waitMs = isQuiet ? deferral.untilMs - verifiedAtMs : (this.interval?.lengthMs ?? 0);
    if (waitMs <= periodMs + MIN_ROUND_ALLOWANCE_MS && !isQuiet) return [];

    const retentionMs = retentionHours * HOUR_MS;
    // A separate check reports a retention that does not even cover the signed period.
    if (retentionMs <= periodMs) return [];

    const outlastsRound = retentionMs > waitMs + MIN_ROUND_ALLOWANCE_MS;
    if (outlastsRound) return [];
    return [retentionBelowPeriod({ periodMs: waitMs, lengthened: { retentionHours } })];
  }

  /**
   * Returns true if the hint follows a published round that this node has verified. Otherwise, rounds that keep failing,
   * or that the node cannot verify, would keep postponing the alert.
   */
  private canPostponeAlert({ round, phase }: Hint, { verifiedRound }: HintFacts): boolean {
    if (phase !== 'published') return false;
    // A node that has verified no round yet has nothing to compare, so it accepts only one deferral.
    if (verifiedRound === undefined) return this.deferral === undefined;
    return round === verifiedRound;
  }

  /** Returns true if the node has waited longer for a round than a working fleet on a schedule would need. */
  private isPastDeadline(facts: ScheduleFacts): boolean {
    const { periodMs, nowMs } = facts;
    const waitStartMs = getWaitStart(facts);
    if (periodMs === undefined || waitStartMs === undefined) return false;

    const longestWaitMs = Math.max(MAX_WAIT_PERIODS * periodMs, this.getDeferredWait(waitStartMs));
    const roundAllowanceMs = Math.max(periodMs, MIN_ROUND_ALLOWANCE_MS);
    return nowMs > waitStartMs + longestWaitMs + roundAllowanceMs;
  }

  /** Returns how long the deferral lets the fleet wait after `waitStartMs`, or 0 if no deferral applies. */
  private getDeferredWait(waitStartMs: number): number {
    const { deferral } = this;
    // A deferral that the node saw before the current wait began belongs to an earlier round.
    const isCurrent = deferral !== undefined && deferral.seenAtMs >= waitStartMs;
    return isCurrent ? Math.min(deferral.untilMs - waitStartMs, MAX_DEFERRAL_MS) : 0;
  }

  /** Returns the best estimate of when the next round is due. Hints take precedence over the signed period. */
  private findExpectedTime(facts: ScheduleFacts): number | undefined {
    return this.findHintedTime(facts) ?? this.findFirstRoundTime(facts) ?? this.findRegularTime(facts);
  }

  /** Returns when the next round is due according to the regular interval, or undefined if that is unknown. */
  private findRegularTime(facts: ScheduleFacts): number | undefined {
    const waitStartMs = getWaitStart(facts);
    if (this.isManual || facts.periodMs === undefined || waitStartMs === undefined) return undefined;
    // Only the first round follows after one signed period. The interval of the others is usually much longer.
    if (facts.verifiedAtMs !== undefined && !this.interval) return undefined;
    // The limit keeps a false hint from moving this time past the point at which the result is overdue.
    const intervalMs = Math.min(this.interval?.lengthMs ?? 0, MAX_WAIT_PERIODS * facts.periodMs);
    return waitStartMs + (intervalMs > facts.periodMs + MIN_ROUND_ALLOWANCE_MS ? intervalMs : facts.periodMs);
  }

  /**
   * Returns the time in the latest hint, unless the hint is out of date.
   *
   * A result can arrive before the node polls for the next hint. The hinted time is then that of the result's own round.
   * Comparing the times does not always reveal this, because a round can start earlier than expected.
   */
  private findHintedTime(facts: ScheduleFacts): number | undefined {
    const { hintedAtMs, hintedRound } = this;
    if (hintedAtMs === undefined) return undefined;
    const precedesWait = hintedAtMs <= (getWaitStart(facts) ?? 0);
    const describesEarlierRound = hintedRound !== undefined && hintedRound < (facts.verifiedRound ?? 0);
    return precedesWait || describesEarlierRound ? undefined : hintedAtMs;
  }

  /** Returns when the cluster's first round is due, or undefined if that is unknown or the cluster has had a round. */
  private findFirstRoundTime({ periodMs, joinedAtMs, verifiedRound }: ScheduleFacts): number | undefined {
    const { firstRound } = this;
    const hasHadRound = this.hintedRound !== undefined || verifiedRound !== undefined;
    if (!firstRound || hasHadRound || periodMs === undefined || joinedAtMs === undefined) return undefined;

    // The coordinator delays the first round a little if this node can then contribute a full period. A hint from just
    // after the node joined may not include that delay yet.
    const maxDelayMs = Math.min(MAX_START_DELAY_MS, periodMs);
    const ownPeriodEndMs = joinedAtMs + periodMs;
    const isEarlyHint = firstRound.seenAtMs < joinedAtMs + maxDelayMs;
    const isDelayEnough = firstRound.atMs + maxDelayMs > ownPeriodEndMs;
    return isEarlyHint && isDelayEnough ? Math.max(firstRound.atMs, ownPeriodEndMs) : firstRound.atMs;
  }

  /** Returns the deferral if it is the reason why the next round is due at this time. */
  private findDeferralUntil(nextAtMs: number | undefined): Deferral | undefined {
    return this.deferral?.untilMs === nextAtMs ? this.deferral : undefined;
  }

  private describeNextRound(
    nextAtMs: number | undefined,
    { periodMs, verifiedAtMs, nowMs }: ScheduleFacts,
  ): string | undefined {
    const hasSchedule = periodMs !== undefined && verifiedAtMs !== undefined;
    if (nextAtMs === undefined) return hasSchedule ? 'The time of the next round is unknown.' : undefined;
    const verb = nextAtMs < nowMs - MINUTE_MS ? 'was' : 'is';
    const purpose = this.findDeferralUntil(nextAtMs)?.purpose;
    const cause = purpose ? `, because the fleet waits ${purpose}` : '';
    return `The next round ${verb} due at ${formatMinute(nextAtMs)}${cause}.`;
  }
}

const isPlausibleTime = (atMs: number, nowMs: number): boolean => Math.abs(atMs - nowMs) <= MAX_HINT_DISTANCE_MS;

/** Returns when the node began to wait for the next round: at its latest verified round, or else when it joined. */
const getWaitStart = ({ verifiedAtMs, joinedAtMs }: ScheduleFacts): number | undefined => verifiedAtMs ?? joinedAtMs;

/** Returns the deferral that a hint implies, or undefined if the hint gives no acceptable reason to wait longer. */
function readDeferral(
  next: NonNullable<Hint['next']>,
  periodMs: number | undefined,
  nowMs: number,
): Deferral | undefined {
  const claim = { isQuiet: next.put_off?.reason === 'low_traffic', untilMs: next.at_ms, seenAtMs: nowMs };
  if (next.put_off) {
    const purpose = DEFERRAL_PURPOSES.get(next.put_off.reason);
    return purpose === undefined ? undefined : { purpose, ...claim };
  }

  // The policy signs only the shortest period, so a working fleet may have a much longer interval. A round that is
  // merely late is never due more than a period ahead, so it does not count as such an interval.
  const isLongInterval = periodMs !== undefined && next.at_ms - nowMs > periodMs + MIN_ROUND_ALLOWANCE_MS;
  return isLongInterval ? { purpose: undefined, ...claim } : undefined;
}

/**
 * No signed document states that a fleet is manual. The status therefore attributes that claim to the coordinator, and
 * reveals if the claim suppresses the alert.
 */
function describeManualFleet(isPastDeadline: boolean): string {
  const claim = 'The coordinator reports that its operator starts each round.';
  return isPastDeadline ? `${claim} If your fleet should run on a schedule, its result is overdue.` : claim;
}

function describeLastResult({ served, verifiedAtMs = 0, nowMs }: ScheduleFacts): string {
  if (!served) return `This node has no result yet; ${NO_RESULT_ADVICE}.`;
  const age = formatDuration(nowMs - served.timeMs, 'elapsed');
  const sentence = `The last result is from round ${served.round}, at ${formatMinute(served.timeMs)} (${age} ago).`;
  // A round that withholds every pair does not replace the served result.
  const hasLaterRounds = verifiedAtMs > served.timeMs;
  return hasLaterRounds ? `${sentence} Later rounds had too few requests.` : sentence;
}

/** Formats a time as in `2026-01-01 06:00 UTC`. */
export const formatMinute = (ms: number): string => `${new Date(ms).toISOString().slice(0, 16).replace('T', ' ')} UTC`;

export interface ResultSources extends ScheduleSources {
  readonly schedule: ResultSchedule;
}

/** Returns the `results` of the node's status, or undefined for a standalone node, which has no fleet. */
export const describeResults = (sources: ResultSources): Results | undefined =>
  sources.config.standalone ? undefined : sources.schedule.describe(readScheduleFacts(sources));

export interface ScheduleSources extends Pick<Node, 'config' | 'now'> {
  readonly periods: PeriodService;
  readonly store: RouterStore;
}

export function readScheduleFacts({ config, store, periods, now }: ScheduleSources): ScheduleFacts {
  const view = store.journal.hasBegun ? store.journal.state.view : undefined;
  const periodMs = periods.terms?.minMs;
  const certifiedAtMs = view?.certificates.get(config.id)?.not_before_ms;
  const served = store.aggregates.findLatestTime(config.cluster);
  const latestInHistory = store.history.findLatestTime(config.cluster);

  // The node can expect results only once it has both a certificate and a store.
  const joinedAtMs = certifiedAtMs === undefined ? undefined : Math.max(certifiedAtMs, periods.findCreationTime());

  // The history dates a round by its deadline instead of its announcement. If both name the same round, use the served
  // time, so that the round does not appear to be later than itself.
  const verified = latestInHistory && latestInHistory.round !== served?.round ? latestInHistory : served;

  return { periodMs, joinedAtMs, served, verifiedAtMs: verified?.timeMs, verifiedRound: verified?.round, nowMs: now() };
}

/** Returns when the next round is due, unless that time is unknown or has passed. */
export function findUpcomingRound({ results, now }: Pick<RouterNodeStatus, 'results' | 'now'>): number | undefined {
  const dueMs = Date.parse(results?.next_at ?? '');
  return dueMs > Date.parse(now ?? '') ? dueMs : undefined;
}

export function checkResults({ results }: Pick<RouterNodeStatus, 'results'>): Condition[] {
  return results?.is_overdue ? [resultOverdue({ hasResult: results.last !== null })] : [];
}
