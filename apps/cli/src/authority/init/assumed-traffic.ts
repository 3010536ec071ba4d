/** Checks whether the traffic that the detection estimate assumes would reach a new fleet's minimum per pair. */
import { planPairMinimum } from '@secagg/protocol/internal';
import { ASSUMED_DAILY_REQUESTS } from '@secagg/regressions';
import { type ClusterPolicy } from '@secagg/schema';
import { DAY_MS } from '@secagg/schema/internal';
import { pluralise } from '../../base/output';

/** By default, a quiet fleet lengthens its period up to these limits (docs/reference/rounds.md, "Quiet fleets"). */
const MAX_INTERVALS = 4;
const MAX_PERIOD_MS = 6 * DAY_MS;

/** Returns the lines that replace the estimate if every pair would stay encrypted, and otherwise undefined. */
export function explainEncryptedPairs(
  policy: ClusterPolicy,
  routers: number,
  intervalMs: number,
): string[] | undefined {
  const { layout } = policy;
  if (!layout?.pairs?.minimum) return undefined;
  const { pairs } = layout;
  const terms = { ...policy, layout: { ...layout, pairs } };
  const { neededRequests } = planPairMinimum(terms, layout.pairs.minimum.routers, { routers });
  const pairCount = pairs.models.length * pairs.tasks.length;
  const periodMs = Math.max(intervalMs, Math.min(MAX_INTERVALS * intervalMs, MAX_PERIOD_MS));
  const fleetRequests = (routers * ASSUMED_DAILY_REQUESTS * periodMs) / DAY_MS;
  const pairRequests = Math.floor(fleetRequests / pairCount);
  if (pairRequests > neededRequests) return undefined;

  const maxPairs = Math.floor(fleetRequests / (neededRequests + 1));
  return [
    `No estimate: with ${ASSUMED_DAILY_REQUESTS} requests per gateway and day, spread evenly over ` +
      `${pluralise(pairCount, 'model–task pair')}, ${routers} gateways (--routers) leave every pair encrypted.`,
    `A pair needs more than about ${neededRequests} requests in a round, and would have ${pairRequests} even in the longest period.`,
    suggestRemedy(maxPairs),
  ];
}

function suggestRemedy(maxPairs: number): string {
  if (maxPairs === 0) return 'Unless your gateways are busier, lengthen the interval with --every-s.';
  return `Unless your gateways are busier, list fewer --models or --tasks, for at most ${pluralise(maxPairs, 'pair')} including the task general.`;
}
