/** Explains why the spending ceiling does not work as the operator expects (docs/reference/spending.md). */
import { type Warning } from '@secagg/node-feature/warning';
import { limitScoredShare } from '@secagg/priors/internal';
import { type ParsedRequest, type UsageReport } from '@secagg/routing';

/** The ceiling's promise covers a day with this many requests, and has this tolerance. */
const MIN_REQUESTS = 1000;
const TOLERANCE = 0.05;
const AVERAGED_REQUESTS = 100;

const NO_CEILING: Warning = {
  code: 'no_ceiling',
  detail: 'the node routes without a spending ceiling, so it can spend many times as much as the default model',
  action: 'set maxCostRatio (SECAGG_MAX_COST_RATIO), for example to 2, and restart the node',
};

/** Warns about a node that has no ceiling, unless the default model is free, because no multiple of zero is useful. */
export const checkMissingCeiling = (request: ParsedRequest): Warning | undefined =>
  checkCeiling(request)?.code === 'ceiling_default_free' ? undefined : NO_CEILING;

/** Checks whether the ceiling can be applied to a request as usual. */
export function checkCeiling(request: ParsedRequest): Warning | undefined {
  const { default_model: model, prices = {} } = request;
  if (model === undefined)
    return {
      code: 'ceiling_without_default',
      detail: 'the spending ceiling does not apply to requests that name no default model',
      action: 'send default_model in ranking requests',
    };
  if (!Object.hasOwn(prices, model))
    return {
      code: 'ceiling_default_unpriced',
      detail:
        `the default model ${model} has no list price, so the spending ceiling cannot limit the models that have ` +
        'none either, and treats the default model as free until reports show its cost',
      action: "set the models' prices in the gateway",
    };
  if (prices[model].input_usd_per_token + prices[model].output_usd_per_token === 0)
    return {
      code: 'ceiling_default_free',
      detail: `the default model ${model} is free, so the spending ceiling allows only free models and a free judge`,
      action: 'give the model the price that it costs you to run, or remove maxCostRatio',
    };
  return undefined;
}

/** Detects a judge that is too expensive for most requests. It is always too expensive for a very short one. */
export class ScoreLimitWatch {
  /** The moving average of the fraction of scores that the ceiling allows. */
  private allowed = 1;

  check(request: ParsedRequest, maxCostRatio: number, scoredShare: number): Warning | undefined {
    if (request.can_score !== true || scoredShare === 0) return undefined;
    const allowed = limitScoredShare(request, maxCostRatio, scoredShare) / scoredShare;
    this.allowed += (allowed - this.allowed) / AVERAGED_REQUESTS;
    if (this.allowed >= 0.5) return undefined;
    return {
      code: 'ceiling_limits_scores',
      detail:
        `the judge is expensive compared with ${request.default_model}, so the spending ceiling allows under half ` +
        'of the scores',
      action: 'use a cheaper judge, or raise maxCostRatio',
    };
  }
}

/** @param models the models whose latest answers were reported without a bill */
export function checkBills(models: readonly string[], maxCostRatio: number | undefined): Warning[] {
  if (models.length === 0) return [];
  const effect =
    maxCostRatio === undefined ? 'their costs are guesses' : 'the spending ceiling gives them no optional traffic';
  return [
    {
      code: 'bills_unknown',
      detail: `the node cannot see what these models bill, so ${effect}: ${models.join(', ')}`,
      action:
        "report each call's cost, or set a price and report input and output tokens (streams in the AI SDK may need " +
        "the provider's option includeUsage); then restart the node, or wait a day",
    },
  ];
}

/** @param day the report of the last 24 hours */
export function checkExcess({ cost, max_cost_ratio: ratio }: UsageReport): Warning[] {
  const excessUsd = cost?.excess_usd ?? 0;
  if (!cost || !ratio || cost.requests + (cost.unmeasured_requests ?? 0) < MIN_REQUESTS) return [];
  // The report has no default cost for uncompared requests, so their allowance is inferred from their bills.
  const allowedUsd = Math.max(
    ratio * cost.default_usd,
    cost.unmeasured_requests ? cost.chosen_usd + (cost.uncompared_usd ?? 0) - excessUsd : 0,
  );
  if (excessUsd <= TOLERANCE * allowedUsd) return [];
  return [
    {
      code: 'ceiling_exceeded',
      detail: `routing spent USD ${Number(excessUsd.toPrecision(3))} more than the spending ceiling in the last 24 hours`,
      action: 'check whether the default model was down or ineligible, and whether a candidate is cheap enough',
    },
  ];
}
