/** Sums the cost of routed requests. A prediction counts from the time of the ranking until the request's bill replaces it. */
import { type Bill } from './bill-ledger';
import { type Charge } from './ceiling';
import { type UsageReport } from './usage-schemas';

export const SPENDING_COUNTERS = [
  'costRequests',
  'chosenUsd',
  'defaultUsd',
  'judgeUsd',
  'unbilledUsd',
  'uncomparedUsd',
  /** The cost minus what the ceiling allowed. It is negative if routing stayed below the ceiling. */
  'overUsd',
  /** The ceiling's latest debt, from which a restarted node continues. */
  'debtUsd',
] as const;

type SpendingTotals = Record<(typeof SPENDING_COUNTERS)[number], number>;

/** An amount is null or undefined if the model has no price. */
type Prediction = { readonly [Name in keyof Charge]: number | null | undefined };

/** An unknown price is never counted as zero, so a request is compared only if both models have one. */
const isPriced = (prediction: Prediction): prediction is Charge =>
  Number.isFinite(prediction.usd) && Number.isFinite(prediction.defaultUsd);

function addCharge(totals: SpendingTotals, { usd, defaultUsd }: Charge, maxCostRatio: number | undefined): void {
  totals.chosenUsd += usd;
  totals.defaultUsd += defaultUsd;
  if (maxCostRatio !== undefined) totals.overUsd += usd - maxCostRatio * defaultUsd;
}

/** @param count 1 to add the prediction, or -1 to withdraw it */
export function addPrediction(totals: SpendingTotals, prediction: Prediction, maxCostRatio?: number, count = 1): void {
  if (!isPriced(prediction)) return;
  totals.costRequests += count;
  totals.unbilledUsd += count * prediction.usd;
  addCharge(totals, { usd: count * prediction.usd, defaultUsd: count * prediction.defaultUsd }, maxCostRatio);
}

export function addBill(totals: SpendingTotals, bill: Bill, maxCostRatio: number | undefined): void {
  const { billedUsd: usd, defaultUsd, replaces } = bill;
  if (usd === undefined) return;
  if (defaultUsd === undefined) {
    totals.uncomparedUsd += usd;
    return;
  }
  if (replaces) {
    addPrediction(totals, replaces, maxCostRatio, -1);
    totals.costRequests += 1;
  }
  if (bill.kind === 'judge') totals.judgeUsd += usd;
  addCharge(totals, { usd, defaultUsd }, maxCostRatio);
}

/** @param excessUsd what the days of the period spent above the ceiling */
export function describeSpending(totals: SpendingTotals, excessUsd: number): UsageReport['cost'] {
  if (totals.costRequests <= 0) return null;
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
    excess_usd: excessUsd,
  };
}
