/** Explains why the spending ceiling does not work as the operator expects (docs/features/spending.md). */
import { type Condition } from '@secagg/conditions/condition';
import { limitScoredShare } from '@secagg/priors/internal/trial/limits';
import { type ParsedRequest, type UsageReport } from '@secagg/routing';
import {
  billsUnknown,
  ceilingDefaultFree,
  ceilingDefaultUnpriced,
  ceilingExceeded,
  ceilingLimitsScores,
  ceilingWithoutDefault,
} from './ceiling-conditions';

/** The ceiling's promise covers a day with this many requests, and has this tolerance. */
const MIN_REQUESTS = 1000;
const TOLERANCE = 0.05;
const AVERAGED_REQUESTS = 100;

/** Checks whether the ceiling can be applied to a request as usual. */
export function checkCeiling(request: ParsedRequest): Condition | undefined {
  const { default_model: model, prices = {} } = request;
  if (model === undefined) return ceilingWithoutDefault();
  if (!Object.hasOwn(prices, model)) return ceilingDefaultUnpriced({ model });
  if (prices[model].input_usd_per_token + prices[model].output_usd_per_token === 0)
    return ceilingDefaultFree({ model });
  return undefined;
}

/** Detects a judge that is too expensive for most requests. It is always too expensive for a very short one. */
export class ScoreLimitDetector {
  /** The moving average of the fraction of scores that the ceiling allows. */
  private allowed = 1;

  check(request: ParsedRequest, maxCostRatio: number, scoredShare: number): Condition | undefined {
    if (request.can_score !== true || scoredShare === 0) return undefined;
    const allowed = limitScoredShare(request, maxCostRatio, scoredShare) / scoredShare;
    this.allowed += (allowed - this.allowed) / AVERAGED_REQUESTS;
    if (this.allowed >= 0.5) return undefined;
    return ceilingLimitsScores({ model: request.default_model });
  }
}

/** @param models the models whose latest answers were reported without a bill */
export function checkBills(models: readonly string[]): Condition[] {
  if (models.length === 0) return [];
  return [billsUnknown({ models })];
}

/** @param day the report of the last 24 hours */
export function checkExcess({ cost, max_cost_ratio: ratio }: UsageReport): Condition[] {
  const excessUsd = cost?.excess_usd ?? 0;
  if (!cost || !ratio || cost.requests + (cost.unmeasured_requests ?? 0) < MIN_REQUESTS) return [];
  // The report has no default cost for uncompared requests, so their allowance is inferred from their bills.
  const allowedUsd = Math.max(
    ratio * cost.default_usd,
    cost.unmeasured_requests ? cost.chosen_usd + (cost.uncompared_usd ?? 0) - excessUsd : 0,
  );
  if (excessUsd <= TOLERANCE * allowedUsd) return [];
  return [ceilingExceeded({ excessUsd })];
}
