/** Sums the cost of routed requests. A prediction counts from the time of the ranking until the request's bill replaces it. */
import { type Bill } from '../cost/bills';
import { type Charge } from '../cost/ceiling';
import { type UsageReport } from './usage-schemas';

export const SPENDING_COUNTERS = [
  'costRequests',
  'chosenUsd',
  'defaultUsd',
  'judgeUsd',
  'unbilledUsd',
  'uncomparedUsd',
  /** The requests that have prices, but lack the measurements for a comparison. */
  'unmeasuredRequests',
  /** The cost minus what the ceiling allowed. It is negative if routing stayed below the ceiling. */
  'overUsd',
  /** The ceiling's latest debt, from which a restarted node continues. */
  'debtUsd',
] as const;

type SpendingTotals = Record<(typeof SPENDING_COUNTERS)[number], number>;

/** An amount is null or undefined if the model has no price. */
type Prediction = { readonly [Name in keyof Charge]: number | null | undefined } & Pick<Bill, 'isCompared'>;

/** An unknown price is never counted as zero, so a request is compared only if both models have one. */
const isPriced = (prediction: Prediction): prediction is Prediction & Charge =>
  Number.isFinite(prediction.usd) && Number.isFinite(prediction.defaultUsd);

/** The ceiling also applies to requests that are not compared, so they count towards an excess. */
function addCharge(
  totals: SpendingTotals,
  { usd, defaultUsd, isCompared }: Prediction & Charge,
  maxCostRatio: number | undefined,
): void {
  if (maxCostRatio !== undefined) totals.overUsd += usd - maxCostRatio * defaultUsd;
  if (!isCompared) return;
  totals.chosenUsd += usd;
  totals.defaultUsd += defaultUsd;
}

/** @param count 1 to add the prediction, or -1 to withdraw it */
export function addPrediction(totals: SpendingTotals, prediction: Prediction, maxCostRatio?: number, count = 1): void {
  if (!isPriced(prediction)) return;
  const { isCompared } = prediction;
  totals[isCompared ? 'costRequests' : 'unmeasuredRequests'] += count;
  if (isCompared) totals.unbilledUsd += count * prediction.usd;
  addCharge(
    totals,
    { usd: count * prediction.usd, defaultUsd: count * prediction.defaultUsd, isCompared },
    maxCostRatio,
  );
}

export function addBill(totals: SpendingTotals, bill: Bill, maxCostRatio: number | undefined): void {
  const { billedUsd: usd, defaultUsd, replaces, isCompared } = bill;
  if (usd === undefined) return;
  if (defaultUsd === undefined || !isCompared) totals.uncomparedUsd += usd;
  if (defaultUsd === undefined) return;
  if (replaces) {
    addPrediction(totals, replaces, maxCostRatio, -1);
    totals[isCompared ? 'costRequests' : 'unmeasuredRequests'] += 1;
  }
  if (bill.kind === 'judge' && isCompared) totals.judgeUsd += usd;
  addCharge(totals, { usd, defaultUsd, isCompared }, maxCostRatio);
}

/** @param excessUsd what the days of the period spent above the ceiling */
export function describeSpending(totals: SpendingTotals, excessUsd: number): UsageReport['cost'] {
  if (totals.costRequests + totals.unmeasuredRequests <= 0) return null;
  // Rounding can leave a negative remainder of a withdrawn prediction.
  const [chosen, baseline, unbilled] = [totals.chosenUsd, totals.defaultUsd, totals.unbilledUsd].map((usd) =>
    Math.max(0, usd),
  );
  return {
    requests: totals.costRequests,
    chosen_usd: chosen,
    default_usd: baseline,
    judge_usd: totals.judgeUsd,
    unbilled_usd: unbilled,
    uncompared_usd: totals.uncomparedUsd,
    unmeasured_requests: totals.unmeasuredRequests,
    excess_usd: excessUsd,
  };
}
