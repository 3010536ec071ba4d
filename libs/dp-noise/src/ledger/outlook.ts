/**
 * Computes the chart of a privacy budget: the share that was left on each recent day, the share that will be
 * left on each coming day, and the first day on which a round would be rejected.
 *
 * Days are UTC days since 1970, and costs are in budget units. With a window of W days, the cost of day
 * d counts against the budget from day d through day d + W, and is available again on day d + W + 1.
 */
import { DAY_MS, type DayTotal, type LedgerState } from './state';
import { type Budget, finalCosts } from './window';

/** The number of days that the chart shows before and after today. */
const SHOWN_DAYS = 60;
/** How far ahead a lifetime budget is projected. */
const LIFETIME_DAYS = 365;
/** The spending rate is averaged over at least this many whole days and rounds, if available. */
const MIN_AVERAGED_DAYS = 7;
const MIN_AVERAGED_ROUNDS = 4;
/** The relative floating-point error that is tolerated, so that a budget that fits exactly does not run out. */
const ROUNDING_TOLERANCE = 1e-9;

/** When the first and the latest round were announced. */
interface Announcements {
  readonly firstAtMs?: number;
  readonly announcedAtMs: number;
}

/** Rounds of equal cost that the coordinator starts at a fixed interval. */
export interface Schedule {
  readonly everyMs: number;
  readonly costUnits: number;
  /** Whether the coordinator defers rounds so that the budget lasts for the whole window. */
  readonly spreadBudget: boolean;
  /** When the next round is due. With this time, the projection counts whole rounds instead of an average rate. */
  readonly nextAtMs?: number | undefined;
  /**
   * Makes every cost proportional to this amount, which spending reduces and refills restore. It is the remaining
   * budget from which a `decay` allocation takes a fraction. Requires `nextAtMs`.
   */
  readonly decaysWithUnits?: number | undefined;
}

type CostsByDay = ReadonlyMap<number, number>;
type ChartPoint = { day: string; left: number };

/** The share of a budget that is left at the end of each day, and the first day on which a round would be rejected. */
export type Outlook = { past: ChartPoint[]; ahead: ChartPoint[]; runs_out: string | null };

interface Demand {
  /** The cost of a day's rounds. */
  readonly dueUnits: number;
  /** The budget that must be available for all of those rounds to start. */
  readonly neededUnits: number;
}

/** The spending that the projection assumes. */
interface Forecast {
  readonly unitsPerDay: number;
  /** @param addedUnits how much the window's spending has grown since now */
  readonly getDemand: (day: number, addedUnits: number) => Demand;
  /** False if the coordinator defers rounds instead of exhausting the budget. */
  readonly canRunOut: boolean;
}

/**
 * Returns the daily history of a budget and its projection, or null if the budget is empty or applies per request.
 * @param chargeUnits What the next round is charged before it is sent.
 * @param schedule The basis of the projection. Without a schedule, the projection continues the rate of recent days.
 */
export function computeBudgetOutlook(
  ledger: LedgerState,
  budget: Budget,
  chargeUnits: number,
  nowMs: number,
  announcements: Announcements = { announcedAtMs: nowMs },
  schedule?: Schedule,
): Outlook | null {
  if (budget.protects === 'event' || budget.units === 0) return null;
  const today = toDay(nowMs);
  const costs = groupCostsByDay(ledger, today);
  const past = listPastDays(costs, budget, today);
  const forecast = schedule
    ? forecastFromSchedule(schedule, budget, chargeUnits, nowMs)
    : forecastFromHistory(costs, ledger, announcements, chargeUnits, nowMs);
  const { comingDays, runsOut } = projectBudget(costs, budget, forecast, today);
  // Both lines of the chart include today, so that they meet.
  return { past, ahead: [...past.slice(-1), ...comingDays], runs_out: runsOut };
}

/** An unsettled charge may become final on a later day, but is counted as spent today. */
function groupCostsByDay(ledger: LedgerState, today: number): CostsByDay {
  const costs = new Map<number, number>();
  for (const { day: finalDay, units } of finalCosts(ledger)) {
    const day = Math.min(finalDay, today);
    costs.set(day, (costs.get(day) ?? 0) + units);
  }
  return costs;
}

/** Starts on the day before the first cost, when the budget was still full, but at most `SHOWN_DAYS` ago. */
function listPastDays(costs: CostsByDay, budget: Budget, today: number): ChartPoint[] {
  const firstCostDay = Math.min(today, ...costs.keys());
  const firstShownDay = Math.max(firstCostDay - 1, today - SHOWN_DAYS);
  const points: ChartPoint[] = [];
  for (let day = firstShownDay; day <= today; day++) {
    points.push(toChartPoint(day, sumWindow(costs, budget, day), budget));
  }
  return points;
}

function forecastFromSchedule(schedule: Schedule, budget: Budget, chargeUnits: number, nowMs: number): Forecast {
  const isSpread = schedule.spreadBudget && budget.window !== 'lifetime';
  let unitsPerDay = (schedule.costUnits * DAY_MS) / schedule.everyMs;
  if (isSpread) unitsPerDay = Math.min(unitsPerDay, budget.units / (getWindowDays(budget) + 1));
  if (!isSpread && schedule.nextAtMs !== undefined)
    return {
      unitsPerDay,
      getDemand: countRounds(schedule, Math.max(nowMs, schedule.nextAtMs), chargeUnits),
      canRunOut: true,
    };
  const restOfTodayUnits = unitsPerDay * (toDay(nowMs) + 1 - nowMs / DAY_MS);
  const minAvailableUnits = getMinAvailableUnits(chargeUnits, schedule.costUnits, unitsPerDay);
  const getDemand = assumeSteadyRate(unitsPerDay, restOfTodayUnits, minAvailableUnits, nowMs);
  return { unitsPerDay, getDemand, canRunOut: !isSpread };
}

/** Each round ends up at its final cost, but the last round of a day needs its whole charge in order to start. */
function countRounds(schedule: Schedule, nextAtMs: number, chargeUnits: number): Forecast['getDemand'] {
  const { everyMs, costUnits, decaysWithUnits } = schedule;
  const countBefore = (day: number): number => Math.max(0, Math.ceil((day * DAY_MS - nextAtMs) / everyMs));
  return (day, addedUnits) => {
    const rounds = countBefore(day + 1) - countBefore(day);
    if (rounds === 0) return { dueUnits: 0, neededUnits: 0 };
    if (!decaysWithUnits) return { dueUnits: rounds * costUnits, neededUnits: (rounds - 1) * costUnits + chargeUnits };
    const morningUnits = Math.max(0, decaysWithUnits - addedUnits);
    const getUnitsAfter = (count: number) => morningUnits * Math.max(0, 1 - costUnits / decaysWithUnits) ** count;
    const lastChargeUnits = (chargeUnits * getUnitsAfter(rounds - 1)) / decaysWithUnits;
    return {
      dueUnits: morningUnits - getUnitsAfter(rounds),
      neededUnits: morningUnits - getUnitsAfter(rounds - 1) + lastChargeUnits,
    };
  };
}

/**
 * @param restOfTodayUnits the cost of the rounds that are still to come today
 * @param minAvailableUnits the budget that must be left for a round to start, even on a day with less spending
 */
function assumeSteadyRate(
  unitsPerDay: number,
  restOfTodayUnits: number,
  minAvailableUnits: number,
  nowMs: number,
): Forecast['getDemand'] {
  return (day) => {
    const dueUnits = day === toDay(nowMs) ? restOfTodayUnits : unitsPerDay;
    return { dueUnits, neededUnits: Math.max(dueUnits, minAvailableUnits) };
  };
}

function forecastFromHistory(
  costs: CostsByDay,
  ledger: LedgerState,
  announcements: Announcements,
  chargeUnits: number,
  nowMs: number,
): Forecast {
  const today = toDay(nowMs);
  const unitsPerDay = averageRecentDays(costs, ledger, today) ?? averageAllRounds(costs, ledger, announcements, nowMs);
  const settled = sumDays(ledger.settled.values());
  const unitsPerRound = settled.units / Math.max(1, settled.rounds);
  const restOfTodayUnits = Math.max(0, unitsPerDay - (costs.get(today) ?? 0));
  const minAvailableUnits = getMinAvailableUnits(chargeUnits, unitsPerRound, unitsPerDay);
  const getDemand = assumeSteadyRate(unitsPerDay, restOfTodayUnits, minAvailableUnits, nowMs);
  return { unitsPerDay, getDemand, canRunOut: true };
}

/**
 * A round can start only if its whole charge is available. If rounds are several days apart, the projection has spread
 * most of that round's cost over the preceding days, so only the remainder of the charge must still be available.
 */
function getMinAvailableUnits(chargeUnits: number, unitsPerRound: number, unitsPerDay: number): number {
  const alreadyProjectedUnits = Math.max(0, unitsPerRound - unitsPerDay);
  return chargeUnits - alreadyProjectedUnits;
}

/**
 * Returns the average cost per day over the shortest span that ends yesterday and has enough days and rounds, or
 * undefined if there is no such span. The span starts after a day with rounds, so that it contains exactly one interval
 * per round.
 */
function averageRecentDays(costs: CostsByDay, { settled }: LedgerState, today: number): number | undefined {
  const countRoundsAfter = (boundaryDay: number): number => {
    const days = [...settled].filter(([day]) => day > boundaryDay && day < today);
    return sumDays(days.map(([, total]) => total)).rounds;
  };
  const latestFirst = [...costs.keys()].sort((day, otherDay) => otherDay - day);
  const boundaryDay = latestFirst.find(
    (day) => day < today - MIN_AVERAGED_DAYS && countRoundsAfter(day) >= MIN_AVERAGED_ROUNDS,
  );
  if (boundaryDay === undefined) return undefined;
  const spanDays = today - boundaryDay - 1;
  return sumCosts(costs, boundaryDay + 1, today - 1) / spanDays;
}

/** Returns the average cost per day since the first round, or 0 if there is too little history. */
function averageAllRounds(
  costs: CostsByDay,
  { settled, open }: LedgerState,
  { announcedAtMs: latestAtMs, firstAtMs = 0 }: Announcements,
  nowMs: number,
): number {
  const today = toDay(nowMs);
  const firstDay = Math.min(today, ...costs.keys());
  const startMs = Math.max(firstAtMs, firstDay * DAY_MS);
  const elapsedMs = nowMs - startMs;
  const rounds = sumDays(settled.values()).rounds + open.size;
  // A few rounds in quick succession, as during set-up, do not predict a daily rate.
  if (rounds <= 1 || elapsedMs < DAY_MS) return 0;
  // n rounds pay for n intervals, of which only n - 1 had elapsed when the latest round was announced.
  const paidMs = ((latestAtMs - startMs) * rounds) / (rounds - 1);
  return (sumCosts(costs, firstDay, today) * DAY_MS) / Math.max(elapsedMs, paidMs);
}

/** Simulates the ledger day by day. On each day, old costs leave the window, and rounds spend up to the remainder. */
function projectBudget(
  pastCosts: CostsByDay,
  budget: Budget,
  forecast: Forecast,
  today: number,
): { comingDays: ChartPoint[]; runsOut: string | null } {
  const comingDays: ChartPoint[] = [];
  let runsOut: string | null = null;
  if (forecast.unitsPerDay <= 0) return { comingDays, runsOut };

  const windowDays = getWindowDays(budget);
  // Stop after one full window, by which time every day in the window is a projected day.
  const lastDay = today + (budget.window === 'lifetime' ? LIFETIME_DAYS : windowDays + 1);
  const costs = new Map(pastCosts);
  const initialUnits = sumWindow(costs, budget, today);
  let spentUnits = initialUnits;
  for (let day = today; day <= lastDay; day++) {
    if (day > today) spentUnits -= costs.get(day - windowDays - 1) ?? 0;
    const availableUnits = budget.units - spentUnits;
    const { dueUnits, neededUnits } = forecast.getDemand(day, spentUnits - initialUnits);
    const isRejected = dueUnits > 0 && availableUnits < neededUnits * (1 - ROUNDING_TOLERANCE);
    if (forecast.canRunOut && isRejected) runsOut ??= formatDay(day);

    const costUnits = Math.min(dueUnits, Math.max(0, availableUnits));
    costs.set(day, (costs.get(day) ?? 0) + costUnits);
    spentUnits += costUnits;
    if (day > today && day <= today + SHOWN_DAYS) comingDays.push(toChartPoint(day, spentUnits, budget));
  }
  return { comingDays, runsOut };
}

/** Returns the time until a UTC day (YYYY-MM-DD) begins, or 0 if it has begun. */
export const getSecondsUntilDay = (date: string, nowMs: number): number => Math.max(0, Date.parse(date) - nowMs) / 1000;

/** Adds up the costs and the rounds of several days of a ledger. */
export function sumDays(days: Iterable<DayTotal>): Pick<DayTotal, 'units' | 'rounds'> {
  let units = 0;
  let rounds = 0;
  for (const day of days) {
    units += day.units;
    rounds += day.rounds;
  }
  return { units, rounds };
}

/** Adds up the costs from `firstDay` through `lastDay`. */
function sumCosts(costs: CostsByDay, firstDay: number, lastDay: number): number {
  let sum = 0;
  for (const [day, units] of costs) if (day >= firstDay && day <= lastDay) sum += units;
  return sum;
}

/** Adds up the costs that count against the budget on `day`. */
const sumWindow = (costs: CostsByDay, budget: Budget, day: number): number =>
  sumCosts(costs, day - getWindowDays(budget), day);

const getWindowDays = ({ window }: Budget): number => (window === 'lifetime' ? Infinity : window.days);

const toChartPoint = (day: number, spentUnits: number, budget: Budget): ChartPoint => ({
  day: formatDay(day),
  left: Math.max(0, 1 - spentUnits / budget.units),
});

const toDay = (ms: number): number => Math.floor(ms / DAY_MS);

const formatDay = (day: number): string => new Date(day * DAY_MS).toISOString().slice(0, 10);
