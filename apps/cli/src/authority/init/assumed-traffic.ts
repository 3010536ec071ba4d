/** Checks whether the traffic that the detection estimate assumes would reach a new fleet's minimum per pair. */
import { planPairMinimum } from '@secagg/protocol/internal/core/round/pair-minimum';
import { ASSUMED_DAILY_REQUESTS } from '@secagg/regressions/plan';
import { type ClusterPolicy } from '@secagg/schema';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { pluralise } from '../../base/output';

/** By default, a quiet fleet doubles its period within these limits (docs/reference/rounds.md, "Quiet fleets"). */
const INTERVAL_FACTORS = [1, 2, 4];
const MAX_PERIOD_MS = 6 * DAY_MS;

interface AssumedRounds {
  /** The time between rounds, which a quiet fleet doubles until its pairs open. */
  readonly intervalMs: number;
  /** The lines that replace the estimate, if every pair would stay encrypted even in the longest period. */
  readonly explanation?: string[];
}

/** Predicts the schedule of a new fleet with the assumed traffic. */
export function assumeRounds(policy: ClusterPolicy, routers: number, intervalMs: number): AssumedRounds {
  const { layout } = policy;
  if (!layout?.pairs?.minimum) return { intervalMs };
  const { pairs } = layout;
  const terms = { ...policy, layout: { ...layout, pairs } };
  const { neededRequests } = planPairMinimum(terms, layout.pairs.minimum.routers, { routers });
  const pairCount = pairs.models.length * pairs.tasks.length;
  const periodsMs = INTERVAL_FACTORS.map((factor) =>
    Math.max(intervalMs, Math.min(factor * intervalMs, MAX_PERIOD_MS)),
  );
  const countRequests = (periodMs: number): number => (routers * ASSUMED_DAILY_REQUESTS * periodMs) / DAY_MS;
  const openingMs = periodsMs.find((periodMs) => Math.floor(countRequests(periodMs) / pairCount) > neededRequests);
  if (openingMs !== undefined) return { intervalMs: openingMs };

  const fleetRequests = countRequests(Math.max(...periodsMs));
  const pairRequests = Math.floor(fleetRequests / pairCount);
  const maxPairs = Math.floor(fleetRequests / (neededRequests + 1));
  const explanation = [
    `No estimate: with ${ASSUMED_DAILY_REQUESTS} requests per gateway and day, spread evenly over ` +
      `${pluralise(pairCount, 'model–task pair')}, ${routers} gateways (--routers) leave every pair encrypted.`,
    `A pair needs more than about ${neededRequests} requests in a round, and would have ${pairRequests} even in the longest period.`,
    suggestRemedy(maxPairs),
  ];
  return { intervalMs, explanation };
}

function suggestRemedy(maxPairs: number): string {
  if (maxPairs === 0) return 'Unless your gateways are busier, lengthen the interval with --every-s.';
  return `Unless your gateways are busier, list fewer --models or --tasks, for at most ${pluralise(maxPairs, 'pair')} including the task general.`;
}
