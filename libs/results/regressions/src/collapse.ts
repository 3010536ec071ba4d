/**
 * Finds models whose traffic has collapsed. If routers fail over during an outage, too few requests remain to measure
 * the success rate, so the missing traffic is the only sign of it.
 *
 * The usual traffic is that of a quiet round in the baseline. Traffic has collapsed in a window if both conditions
 * hold:
 *
 * - No round of the window has more than half of the usual requests.
 * - Even allowing for noise, the window has less than a fifth of the usual requests per round.
 */
import { type RegressionReport } from '@secagg/schema/internal/regression-report';
import { formatRound, poolStrata } from './estimates';
import { type Table } from './series';
import { addTotals, type Points, type Totals } from './totals';
import { BASELINE_ROUNDS, MAX_WINDOW, MIN_BASELINE_ROUNDS, WINDOW_COUNT_ERRORS } from './windows';

/** The limits for each round and for the whole window, as shares of the usual requests per round. */
const MAX_ROUND_SHARE = 0.5;
const MAX_WINDOW_SHARE = 0.2;

type Collapse = NonNullable<RegressionReport['collapsed_traffic']>[number];
type CollapseSize = Pick<Collapse, 'usual_requests' | 'max_requests'>;

/** Returns the collapse with the earliest start that continues until the latest round, if there is one. */
export function findCollapse(model: string, table: Table): Collapse | undefined {
  const points = poolStrata(table.readStrata(model));
  const earliestFrom = Math.max(MIN_BASELINE_ROUNDS, points.length - MAX_WINDOW);
  for (let from = earliestFrom; from < points.length; from++) {
    const apparent = measureCollapse(points, from);
    if (!apparent) continue;
    // In plain sums, a pair without a value was closed: it stayed encrypted because too few routers used it. Its
    // requests are unknown, and must not count as lost. A robust round, which combines the means of several groups of
    // routers, instead withholds a pair because it has few requests. That is evidence of a collapse.
    const size = table.source === 'sums' ? measureCollapseOfOpenPairs(model, table, from) : apparent;
    if (size) return { model, start: formatRound(table.rounds[from]), ...size };
  }
  return undefined;
}

/** Repeats the test with only the tasks that have a value in every round of the window. */
function measureCollapseOfOpenPairs(model: string, table: Table, from: number): CollapseSize | undefined {
  const open = table.readStrata(model).filter(({ points }) => !points.slice(from).includes(undefined));
  return open.length > 0 ? measureCollapse(poolStrata(open), from) : undefined;
}

/** Returns undefined unless the traffic has collapsed in the rounds from position `from`. */
function measureCollapse(points: readonly Totals[], from: number): CollapseSize | undefined {
  const usualRequests = findQuietCount(points.slice(Math.max(0, from - BASELINE_ROUNDS), from));
  const window = points.slice(from);
  if (window.some(({ count }) => count > MAX_ROUND_SHARE * usualRequests)) return undefined;
  const maxRequests = getMaxPlausibleCount(window) / window.length;
  if (!(maxRequests < MAX_WINDOW_SHARE * usualRequests)) return undefined;
  return { usual_requests: Math.round(usualRequests), max_requests: Math.ceil(maxRequests) };
}

/** Returns the 10th percentile of the rounds' counts, so that nights and weekends are no collapse. */
function findQuietCount(baseline: readonly Totals[]): number {
  const counts = baseline.map(({ count }) => count).sort((a, b) => a - b);
  return counts[Math.floor(counts.length / 10)];
}

/** Returns an upper confidence limit for the total number of requests. */
function getMaxPlausibleCount(points: Points): number {
  const { count, countVariance } = addTotals(points);
  return Math.max(0, count) + WINDOW_COUNT_ERRORS * Math.sqrt(countVariance);
}

/**
 * Returns whether a single round clearly has only a small part of the usual requests.
 * @param points The round's totals in one or more strata.
 */
export const isRoundCollapsed = (points: Points, usualRequests: number): boolean =>
  getMaxPlausibleCount(points) < MAX_WINDOW_SHARE * usualRequests;
