/** The stored counts of shared comparisons, and the conditions under which the node draws. */
import { sumBy } from '@secagg/comparison/counts';
import { type RoundConfig } from '@secagg/schema';
import { parseWatchKeys } from '@secagg/schema/internal/signal/watch-keys';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { type DrawRules, type Pair } from './draw';

/** Drawing stops for the day at this multiple of the configured traffic. */
export const DAILY_LIMIT_FACTOR = 2;
const RECENT_OUTCOMES = 20;

export type DrawState = 'drawing' | 'no_round' | 'no_pair' | 'unsuitable_round' | 'signals' | 'daily_limit';

/** The quality is 1 if the pair's first model won, 0 if it lost, and 0.5 otherwise. */
export type DrawOutcome = Readonly<{ usd: number } & ({ quality: 0 | 0.5 | 1 } | { failure: string })>;

export type RoundFacts = ReturnType<typeof parseWatchKeys> & {
  readonly atMs: number;
  readonly obstacle: 'unsuitable_round' | 'signals' | undefined;
};

/** Everything that decides whether a draw is carried out. It contains no outcome and no bill. */
interface DrawConditions {
  /** The latest verified round that the node prepared. */
  round?: RoundFacts;
  /** Days since the Unix epoch. */
  day: number;
  eligibleToday: number;
  /** Today's eligible requests that were within both limits, by caller. */
  admittedByCaller?: Record<string, number>;
  /** Today's eligible requests above their caller's limit. They do not count towards the node's limit. */
  aboveCallerLimit?: number;
}

export interface DrawLedger extends DrawConditions {
  /** The day of the latest start, whose count may be incomplete. */
  startedDay: number;
  /** Null unless the node ran for that whole day. */
  eligibleYesterday: number | null;
  drawn: number;
  completed: number;
  readonly failed: Record<string, number>;
  /** The reasons for which the latest comparisons failed, with null for a verdict. */
  recent: (string | null)[];
  spentUsd: number;
}

export const createLedger = (): DrawLedger => ({
  day: 0,
  eligibleToday: 0,
  startedDay: 0,
  eligibleYesterday: null,
  drawn: 0,
  completed: 0,
  failed: {},
  recent: [],
  spentUsd: 0,
});

export function describeRound({ layout }: RoundConfig, usesSignals: boolean, atMs: number): RoundFacts {
  const isSuitable = layout.fields.some(({ name }) => name === 'quality');
  const obstacle = isSuitable ? (usesSignals ? 'signals' : undefined) : 'unsuitable_round';
  return { ...parseWatchKeys(layout.keys), atMs, obstacle };
}

/**
 * Resets the daily count if the UTC day has changed. A clock that steps back over midnight does not renew the limit.
 */
export function startDay(ledger: DrawLedger, nowMs: number): DrawLedger {
  const day = Math.floor(nowMs / DAY_MS);
  if (day === ledger.day || day === ledger.day - 1) return ledger;
  const yesterday = day === ledger.day + 1 ? ledger.eligibleToday : 0;
  const today = { day, eligibleToday: 0, admittedByCaller: {}, aboveCallerLimit: 0 };
  return { ...ledger, ...today, eligibleYesterday: day - 1 > ledger.startedDay ? yesterday : null };
}

/** Prompts are never stored, so a restart fails the pending comparisons. Their unknown cost counts as `maxUsd` each. */
export function resumeLedger(ledger: DrawLedger, maxUsd: number): void {
  if (ledger.eligibleToday === 0) ledger.eligibleYesterday = null;
  ledger.startedDay = ledger.day;
  while (countPending(ledger) > 0) addOutcome(ledger, { failure: 'interrupted', usd: maxUsd });
}

export const findWatchedPair = ({ round }: DrawConditions, { names }: Pair): string | undefined =>
  round?.pairs.find(({ first, second }) => first === names[0] && second === names[1])?.key;

const isBelowDailyLimit = ({ eligibleToday, aboveCallerLimit = 0 }: DrawConditions, rules: DrawRules): boolean =>
  eligibleToday - aboveCallerLimit < DAILY_LIMIT_FACTOR * rules.dailyRequests;

/** Returns `drawing`, or the reason why the next eligible request cannot be drawn. */
export function getDrawState(conditions: DrawConditions, rules: DrawRules, nowMs: number): DrawState {
  const { round } = conditions;
  // Without rounds, the owner would pay for rows that expire.
  if (!round || nowMs - round.atMs > rules.retentionMs) return 'no_round';
  if (!rules.pairs.some((pair) => findWatchedPair(conditions, pair))) return 'no_pair';
  return round.obstacle ?? (isBelowDailyLimit(conditions, rules) ? 'drawing' : 'daily_limit');
}

/**
 * Counts an eligible request, whatever its coin. One caller may supply the whole configured traffic, so the limit does
 * not affect a gateway with a single key on a usual day.
 * @param request its caller, and the drawn pair if the coin selected it
 * @returns the key of the comparison's row, if the draw is carried out
 */
export function countEligible(
  conditions: DrawConditions,
  rules: DrawRules,
  request: { readonly caller: string; readonly pair: Pair | undefined },
  nowMs: number,
): string | undefined {
  const { caller, pair } = request;
  const admitted = (conditions.admittedByCaller ??= {});
  const isBelowCallerLimit = (admitted[caller] ?? 0) < rules.dailyRequests;
  const isDrawn = pair !== undefined && isBelowCallerLimit && getDrawState(conditions, rules, nowMs) === 'drawing';
  if (!isBelowCallerLimit) conditions.aboveCallerLimit = (conditions.aboveCallerLimit ?? 0) + 1;
  else if (isBelowDailyLimit(conditions, rules)) admitted[caller] = (admitted[caller] ?? 0) + 1;
  conditions.eligibleToday += 1;
  return isDrawn ? findWatchedPair(conditions, pair) : undefined;
}

export function addOutcome(ledger: DrawLedger, outcome: DrawOutcome): void {
  const failure = 'failure' in outcome ? outcome.failure : null;
  if (failure === null) ledger.completed += 1;
  else ledger.failed[failure] = (ledger.failed[failure] ?? 0) + 1;
  ledger.recent = [...ledger.recent, failure].slice(-RECENT_OUTCOMES);
  ledger.spentUsd += outcome.usd;
}

export const countPending = ({ drawn, completed, failed }: DrawLedger): number =>
  drawn - completed - sumBy(Object.values(failed), (count) => count);
