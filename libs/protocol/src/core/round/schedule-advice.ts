/** Checks a schedule of rounds against the privacy budget, and suggests alternatives (docs/reference/rounds.md). */
import { type Budget, rhoToEpsilon } from '@secagg/dp-noise';
import { unitsToRho } from '@secagg/dp-noise/internal/accountant/round-cost';
import { evenUnits, fitSchedule, type PlannedRounds, windowMs } from '@secagg/dp-noise/internal/ledger/allocation';
import { DAY_MS } from '@secagg/dp-noise/internal/ledger/state';
import { formatDuration } from '@secagg/schema/internal/format-duration';
import { type PrivacyUnit } from '@secagg/schema/internal/messages/fields';
import { HOUR_MS } from '@secagg/schema/internal/time-units';

export interface Schedule extends PlannedRounds {
  readonly budget: Budget;
  readonly unit: PrivacyUnit;
  /** The delta at which epsilon is reported. */
  readonly delta: number;
}

export interface ScheduleAdvice {
  /** The number of scheduled rounds per window, or null for a lifetime budget. */
  readonly rounds_wanted: number | null;
  readonly rounds_possible: number;
  /** The time from the first round on an empty ledger to the first rejected round. */
  readonly refused_after_days: number;
  readonly alternatives: {
    /** The interval between rounds that would fit at the same cost per round. */
    readonly every_hours: number | null;
    /** The epsilon per round that would fit with the same number of rounds, as in a `horizon` allocation. */
    readonly even_epsilon: number | null;
    /** The epsilon per request under `event` protection, which allows unlimited rounds. */
    readonly event_epsilon: number | null;
  };
  /** The advice in plain language. */
  readonly text: string;
}

/**
 * Explains why a schedule exceeds its privacy budget and suggests alternatives. Returns undefined if the schedule fits.
 */
export function scheduleAdvice(schedule: Schedule): ScheduleAdvice | undefined {
  const problem = findScheduleProblem(schedule);
  if (!problem) return undefined;
  const { detail, action, ...advice } = problem;
  return { ...advice, text: action === undefined ? detail : `${detail}. ${action}` };
}

/** Like {@link scheduleAdvice}, but separates the problem from the alternatives, if there are any. */
export function findScheduleProblem({
  budget,
  unit,
  delta,
  ...rounds
}: Schedule): (Omit<ScheduleAdvice, 'text'> & { detail: string; action: string | undefined }) | undefined {
  const { wanted, possible, refusedAfterMs } = fitSchedule(budget, rounds);
  if (refusedAfterMs === null) return undefined;
  const epsilon = (units: number): number => rhoToEpsilon(unitsToRho(units), delta);
  const { chargeUnits, costUnits, everyMs } = rounds;
  const isFinite = Number.isFinite(wanted);
  const evenly = isFinite ? evenUnits(budget.units, wanted, costUnits / chargeUnits) : 0;
  const days = budget.window === 'lifetime' ? null : budget.window.days;
  const alternatives = {
    every_hours: days === null || possible === 0 ? null : windowMs(days) / possible / HOUR_MS,
    even_epsilon: evenly > 1 ? epsilon(evenly) : null,
    event_epsilon: unit === 'request' && budget.protects !== 'event' && possible > 0 ? epsilon(chargeUnits) : null,
  };
  const price = formatNumber(epsilon(chargeUnits));
  const limit = formatNumber(epsilon(budget.units));
  return {
    rounds_wanted: isFinite ? wanted : null,
    rounds_possible: possible,
    refused_after_days: refusedAfterMs / DAY_MS,
    alternatives,
    detail:
      possible === 0
        ? `a round at epsilon ${price} costs more than the ` +
          `${budget.protects === 'event' ? 'per-request limit' : 'whole budget'} of epsilon ${limit}, so every round ` +
          'is rejected'
        : `a round every ${formatDuration(everyMs)} at epsilon ${price} does not fit the ` +
          (days === null ? `lifetime budget of epsilon ${limit}` : `budget of epsilon ${limit} per ${days} days`) +
          `: the budget covers ${possible}${isFinite ? ` of ${wanted}` : ''} rounds, and at that rate the next round is ` +
          `rejected ${formatDuration(refusedAfterMs, 'nearest')} after the first`,
    action: possible === 0 ? undefined : describeAlternatives(alternatives, wanted),
  };
}

function describeAlternatives(
  { every_hours, even_epsilon, event_epsilon }: ScheduleAdvice['alternatives'],
  wanted: number,
): string {
  const ways = [
    ...(every_hours === null ? [] : [`a round every ${formatDuration(every_hours * HOUR_MS, 'up')}`]),
    ...(even_epsilon === null
      ? []
      : [
          `the same number of rounds at epsilon ${formatNumber(even_epsilon, 'floor')} each, using a \`horizon\` ` +
            `allocation over ${wanted} rounds`,
        ]),
    ...(event_epsilon === null
      ? []
      : [
          `per-request protection (\`event\`) at epsilon ${formatNumber(event_epsilon)}, which allows unlimited rounds`,
        ]),
  ];
  return ways.length === 0 ? 'The only option is to run fewer rounds' : `Options that fit: ${ways.join('; or ')}`;
}

/**
 * Formats a number to two significant digits, or as a whole number if it is larger. For suggested values, callers round
 * in the direction that fits the budget.
 */
function formatNumber(value: number, round: 'round' | 'floor' = 'round'): string {
  const scale = 10 ** Math.max(0, 1 - Math.floor(Math.log10(value)));
  return String(Number((Math[round](value * scale) / scale).toPrecision(6)));
}
