/** Summarises a simulated week in a few numbers, by which the changes are compared. */
import { findEntry, readDisplayedValue } from '@secagg/schema/internal/layout/displayed-values';
import { MEASURES } from '@secagg/schema/internal/signal/measures';
import { type PairTraffic } from './pair-traffic';
import { type SimulatedWeek } from './simulate-week';

/** The whole fleet's requests, by their outcome. `reached`, `encrypted`, `withheld` and `unlisted` add up to `total`. */
export interface RequestAccount {
  readonly total: number;
  /** The requests of published pairs, if their own round or a second attempt decrypts them. */
  readonly reached: number;
  /** The part of `reached` that is within the routers' limits. It is a random sample of the rest. */
  readonly counted: number;
  readonly encrypted: number;
  /** The requests of pairs that are decrypted, but mostly noise. */
  readonly withheld: number;
  /** The requests for models that the policy does not list. */
  readonly unlisted: number;
}

export interface Outcome {
  readonly requests: RequestAccount;
  /** The share of all requests that reach a result. */
  readonly reached_share: number;
  /** The number of listed pairs that have requests. */
  readonly used_pairs: number;
  readonly published_pairs: number;
  /** For each measure of the policy, the share of all requests whose result has that measure. */
  readonly measure_shares: Readonly<Record<string, number>>;
  /** The median of the success rates' 95% margins. Absent if no pair is published. */
  readonly success_margin?: number;
}

const sumTraffic = (pairs: readonly PairTraffic[], field: 'requests' | 'decrypted' | 'counted'): number =>
  pairs.reduce((sum, pair) => sum + pair[field], 0);

/** Returns the number of the fleet's requests for each unlisted model. */
export function countUnlisted({ sources, week }: SimulatedWeek): Map<string, number> {
  const requests = new Map<string, number>();
  for (const { calls, routers } of sources)
    for (const [model, count] of calls.unlisted)
      requests.set(model, (requests.get(model) ?? 0) + routers * Math.round(week.repeats * count));
  return requests;
}

export function summariseWeek(simulated: SimulatedWeek): Outcome {
  const { plan, traffic, result } = simulated;
  const published = traffic.filter(({ key }) => findEntry(result, key));
  const unlisted = [...countUnlisted(simulated).values()].reduce((sum, count) => sum + count, 0);
  const [listed, decrypted] = [sumTraffic(traffic, 'requests'), sumTraffic(traffic, 'decrypted')];
  const total = listed + unlisted;
  const reached = sumTraffic(published, 'decrypted');
  const toShare = (requests: number): number => (total === 0 ? 0 : requests / total);

  const shares = MEASURES.filter(({ policyName }) => plan.measures.includes(policyName)).map(
    ({ name: measure, policyName, quantities }) => {
      const hasMeasure = ({ key }: PairTraffic): boolean =>
        quantities.some(({ name }) => {
          const shown = readDisplayedValue(result, key, name);
          return shown !== undefined && !shown.isWithheld;
        });
      const pairs = published.filter(hasMeasure);
      const closed = pairs.flatMap(({ closedMeasures }) => closedMeasures.filter((entry) => entry.measure === measure));
      const lost = closed.reduce((sum, { requests }) => sum + requests, 0);
      return [policyName, toShare(sumTraffic(pairs, 'decrypted') - lost)] as const;
    },
  );
  const margins = published
    .map(({ key }) => 2 * (readDisplayedValue(result, key, 'success_rate')?.error ?? 0))
    .sort((a, b) => a - b);
  return {
    requests: {
      total,
      reached,
      counted: sumTraffic(published, 'counted'),
      encrypted: listed - decrypted,
      withheld: decrypted - reached,
      unlisted,
    },
    reached_share: toShare(reached),
    used_pairs: traffic.filter(({ requests }) => requests > 0).length,
    published_pairs: published.length,
    measure_shares: Object.fromEntries(shares),
    ...(margins.length > 0 && { success_margin: margins[margins.length >> 1] }),
  };
}
