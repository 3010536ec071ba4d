import { DpNoiseError } from '../errors';
import { DAY_MS } from './state';
import { assertBudget, type Balance, type Budget } from './window';
import { assertNumber, invalid, isCount } from '../validation';

/**
 * Determines how much of the remaining budget the next round may cost. `planNoise` derives the noise from that amount.
 */
export type Allocation =
  /** Allocates the same amount to every round until the budget is exhausted. */
  | { readonly kind: 'fixed'; readonly units: number }
  /**
   * Divides the remaining budget by the remaining number of the window's `rounds`. Refunds from corrections are
   * redistributed.
   */
  | { readonly kind: 'horizon'; readonly rounds: number }
  /** Allocates a fixed fraction of the remaining budget. The budget never runs out, but rounds become noisier. */
  | { readonly kind: 'decay'; readonly numerator: number; readonly denominator: number };

function assertAllocation(allocation: Allocation): void {
  const valid =
    allocation.kind === 'fixed'
      ? isCount(allocation.units)
      : allocation.kind === 'horizon'
        ? isCount(allocation.rounds)
        : isCount(allocation.numerator) &&
          isCount(allocation.denominator) &&
          allocation.numerator <= allocation.denominator;
  const problem = 'invalid allocation: expected positive integers and a fraction of at most 1';
  if (!valid) throw new DpNoiseError('invalid', problem, { ...allocation });
}

/**
 * Returns the worst-case cost to allow for the next round, in units. A result of 0 means `budget_exhausted`.
 *
 * A round is charged for h contributions and later corrected to the actual number, so charging an even share of a
 * horizon would leave budget unused. `expectedShare` scales the charge so that the corrected cost is the even share.
 *
 * A budget that protects single requests (`event`) is not spread over rounds, because each request enters only one
 * round. A horizon then allocates the whole budget, and a decay allocates its fraction.
 * @param expectedShare the expected ratio of actual to worst-case cost, in (0, 1]. This is h divided by the expected
 * number of honest contributions, and 1 plans for the worst case.
 */
export function allocateRound(
  allocation: Allocation,
  balance: Pick<Balance, 'remainingUnits' | 'rounds'> & Partial<Pick<Balance, 'protects'>>,
  expectedShare = 1,
): number {
  assertNumber('remainingUnits', balance.remainingUnits);
  assertNumber('rounds', balance.rounds);
  assertNumber('expectedShare', expectedShare);
  assertAllocation(allocation);
  if (!(expectedShare > 0 && expectedShare <= 1)) throw invalid('expectedShare', 'a number in (0, 1]', expectedShare);
  const { remainingUnits, rounds } = balance;
  switch (allocation.kind) {
    case 'fixed':
      return allocation.units <= remainingUnits ? allocation.units : 0;
    case 'horizon': {
      if (balance.protects === 'event') return remainingUnits;
      const roundsLeft = allocation.rounds - rounds;
      if (roundsLeft < 1) return 0;
      return Math.min(remainingUnits, Math.floor(remainingUnits / roundsLeft / expectedShare));
    }
    case 'decay':
      return Number((BigInt(remainingUnits) * BigInt(allocation.numerator)) / BigInt(allocation.denominator));
  }
}

/** A schedule of consecutive rounds. */
export interface PlannedRounds {
  /** The worst-case cost that is charged before each contribution is sent, in units of 2^-40 rho. */
  readonly chargeUnits: number;
  /** The corrected cost after the round is published. */
  readonly costUnits: number;
  readonly everyMs: number;
}

export interface ScheduleFit {
  /** The number of scheduled rounds in one window. Infinity for a lifetime budget. */
  readonly wanted: number;
  /** The number of rounds that the budget allows in one window. Infinity if the costs of rounds are not added up. */
  readonly possible: number;
  /** The time from the first round until the ledger first rejects a round, or null if it never does. */
  readonly refusedAfterMs: number | null;
}

/**
 * Checks whether a budget covers a schedule, starting from an empty ledger.
 * @throws DpNoiseError `invalid`
 */
export function fitSchedule(budget: Budget, { chargeUnits, costUnits, everyMs }: PlannedRounds): ScheduleFit {
  assertNumber('chargeUnits', chargeUnits);
  assertNumber('costUnits', costUnits);
  assertNumber('everyMs', everyMs);
  assertBudget(budget);
  const problem = 'invalid schedule: the interval must be positive, and the cost must be between 0 and the charge';
  if (!(chargeUnits >= costUnits && costUnits >= 0 && everyMs > 0))
    throw new DpNoiseError('invalid', problem, { chargeUnits, costUnits, everyMs });
  const wanted = budget.window === 'lifetime' ? Infinity : Math.ceil(windowMs(budget.window.days) / everyMs);
  const possible = countAffordableRounds(budget, chargeUnits, costUnits);
  return { wanted, possible, refusedAfterMs: possible >= wanted ? null : possible * everyMs };
}

/** Returns the length of a window of D days, which includes today and the D days before it. */
export const windowMs = (days: number): number => {
  assertNumber('days', days);
  return (days + 1) * DAY_MS;
};

function countAffordableRounds(
  { units, protects }: Omit<Budget, 'window'>,
  chargeUnits: number,
  costUnits: number,
): number {
  if (chargeUnits > units) return 0;
  if (protects === 'event' || costUnits === 0) return Infinity;
  // The last round needs its full charge. Earlier rounds need only their corrected cost.
  return Math.floor((units - chargeUnits) / costUnits) + 1;
}

/**
 * Returns how many more rounds the ledger accepts if each costs its whole charge. This is a lower bound, because
 * corrections, refunds and charges that leave the window only add rounds. Returns null if the number has no limit.
 */
export function countRemainingRounds({ remainingUnits, protects }: Balance, chargeUnits: number): number | null {
  const rounds = countAffordableRounds({ units: remainingUnits, protects }, chargeUnits, chargeUnits);
  return Number.isFinite(rounds) ? rounds : null;
}

/**
 * Returns the largest worst-case charge for which `rounds` rounds fit in the budget. Each round is charged in full and
 * then corrected to `share` of the charge, so (k - 1)·share·rho + rho must not exceed the budget. Each correction is
 * rounded up by less than 4 units.
 * @param share h divided by the expected number of honest contributions, in (0, 1]
 */
export const evenUnits = (units: number, rounds: number, share: number): number => {
  assertNumber('units', units);
  assertNumber('rounds', rounds);
  assertNumber('share', share);
  return Math.max(1, Math.floor((units - 4 * rounds) / (1 + (rounds - 1) * share)));
};
