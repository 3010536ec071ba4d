/** Converts a trend to columns, which are a fifth of its size in JSON. The pages poll the report. */
import { type RegressionReport } from '@secagg/schema/internal/regression-report';
import { type Series } from './estimates';

export type PairSeries = NonNullable<RegressionReport['pairs']>[number]['measures'][number];

const shorten = (value: number): number => Math.round(value * 1e5) / 1e5;

export function toPairSeries({ measure, current, trend }: Omit<Series, 'detectable_change'>): PairSeries {
  if (trend.length < 2) return { measure, current };
  const history = {
    from_round: trend[0].from.round,
    to_round: trend[trend.length - 1].to.round,
    times_s: trend.map(({ from, to }) => Math.round((Date.parse(from.time) + Date.parse(to.time)) / 2000)),
    values: trend.map(({ value }) => shorten(value)),
    lows: trend.map(({ low }) => shorten(low)),
    highs: trend.map(({ high }) => shorten(high)),
    ...(trend.some((period) => period.is_lower_bound) && { has_lower_bounds: true }),
  };
  return { measure, current, history };
}
