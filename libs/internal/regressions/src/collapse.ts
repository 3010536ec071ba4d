/**
 * Finds models whose traffic has collapsed. If routers fail over during an outage, too few requests remain to measure
 * the success rate, so the missing traffic is the only sign of it.
 */
import { type RegressionReport } from '@secagg/schema/internal';
import { formatRound, poolStrata } from './estimates';
import { BASELINE_ROUNDS, MAX_WINDOW, REQUIRED_ROUNDS, WINDOW_COUNT_ERRORS } from './score';
import { type Table } from './series';
import { addTotals, type Totals } from './totals';

const COLLAPSED_SHARE = 0.2;

/** Returns the most requests per round that are plausible, given the noise. */
function getMaxRequests(points: readonly (Totals | undefined)[], rounds: number): number {
  const { count, countVariance } = addTotals(points);
  return (Math.max(0, count) + WINDOW_COUNT_ERRORS * Math.sqrt(countVariance)) / rounds;
}

/** Returns whether these totals of some rounds are clearly a small part of the usual requests per round. */
export const isCollapsed = (points: readonly (Totals | undefined)[], rounds: number, usual: number): boolean =>
  getMaxRequests(points, rounds) < COLLAPSED_SHARE * usual;

type Collapses = NonNullable<RegressionReport['collapsed_traffic']>;

/** @param points a model's totals in each of the table's rounds */
export function findCollapse(model: string, table: Table, points: readonly Totals[]): Collapses {
  for (let from = Math.max(REQUIRED_ROUNDS - 1, points.length - MAX_WINDOW); from < points.length; from++) {
    let fall = measureCollapse(points, from);
    // In plain sums, a missing point is a closed pair, whose requests are unknown. Robust rounds omit rare pairs.
    if (fall && table.settings.startsWith('sums,')) {
      const known = table.readStrata(model).filter((stratum) => !stratum.points.includes(undefined, from));
      fall = known.length > 0 ? measureCollapse(poolStrata(known), from) : undefined;
    }
    if (fall) return [{ model, start: formatRound(table.rounds[from]), ...fall }];
  }
  return [];
}

function measureCollapse(
  points: readonly Totals[],
  from: number,
): Omit<Collapses[number], 'model' | 'start'> | undefined {
  const before = points.slice(Math.max(0, from - BASELINE_ROUNDS), from).map(({ count }) => count);
  // Compare with a quiet round, so that nights and weekends are no collapse.
  const usual = before.sort((a, b) => a - b)[Math.floor(before.length / 10)];
  const recent = points.slice(from);
  if (recent.some(({ count }) => count > usual / 2) || !isCollapsed(recent, recent.length, usual)) return undefined;
  return { usual_requests: Math.round(usual), max_requests: Math.ceil(getMaxRequests(recent, recent.length)) };
}
