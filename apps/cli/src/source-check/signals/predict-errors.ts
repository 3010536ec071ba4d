/** Predicts an average round of a fleet in which every router has the sample's traffic. */
import { getSignedBounds, MEASURES, reportTotals, type SignalTotals } from '@secagg/schema/internal';
import { planPrivacy } from '../../privacy/plan';
import { type FleetChoices, type Proposal } from './propose-fleet';

/** The default of both `fleet init` and `privacy plan`. */
const DELTA = 1e-6;

export interface PairPrediction {
  readonly key: string;
  /** The requests that the whole fleet counts in a round. */
  readonly requests: number;
  /** `encrypted` means too few requests for the minimum per pair, and `withheld` too few for the noise. */
  readonly outcome: 'published' | 'withheld' | 'encrypted';
  /** The errors in one round, by the field of a signal. Absent if the pair stays encrypted. */
  readonly standard_errors?: Readonly<Record<string, number>>;
}

/**
 * @param totals the sums of the whole sample
 * @param spanMs the time that the sample covers
 */
export function predictErrors(
  totals: SignalTotals,
  spanMs: number,
  { terms, epsilon }: Proposal,
  { owners, routers }: FleetChoices,
): PairPrediction[] {
  const { signedLayout, roundLayout, periodMs } = terms;
  const bounds = getSignedBounds(signedLayout);
  // The errors of means are inversely proportional to the requests, so one plan serves every pair.
  const plan = planPrivacy({
    ...{ epsilon, owners, routers, input: 'signals', measures: signedLayout.measures, latencyBound: bounds.latency },
    ...{ keys: roundLayout.keys.length, requests: 1, minRoutersPerPair: signedLayout.pairs?.minimum?.routers ?? 1 },
    ...{ delta: DELTA, groups: 1, requestsPerRequester: 1, cost: true, budgetDays: 30, budgetProtects: 'window' },
    quotas: signedLayout.pairs?.quota === undefined ? 'off' : 'on',
  });
  const { closed_below_requests: closedBelow = -1, counted_requests_per_router: cap = Infinity } = plan;
  const predictions = Object.entries(totals.pairs).map(([key, sums]): PairPrediction => {
    const perRound = Object.fromEntries(Object.entries(sums).map(([name, sum]) => [name, (sum * periodMs) / spanMs]));
    const { counted } = reportTotals(roundLayout, { pairs: { [key]: perRound }, bounds: totals.bounds });
    const requests = routers * counted;
    if (routers * Math.min(counted, cap) <= closedBelow) return { key, requests, outcome: 'encrypted' };
    const errors: Record<string, number> = { total_samples: plan.standard_errors.total_samples };
    for (const { name, mean, count, bound } of MEASURES) {
      const share = count === 'samples' ? 1 : (sums[count] ?? 0) / (sums.requests ?? 1);
      // The plan assumes the default bound for costs.
      const error = (plan.standard_errors[mean] ?? 0) * (name === 'cost' ? bounds.cost / bound.default : 1);
      if (error > 0 && share * requests > 0) errors[mean] = error / (share * requests);
    }
    return {
      key,
      requests,
      outcome: requests < plan.withheld_below_requests ? 'withheld' : 'published',
      standard_errors: errors,
    };
  });
  return predictions.sort((a, b) => b.requests - a.requests || (a.key < b.key ? -1 : 1));
}
