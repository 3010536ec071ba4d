/** Computes why a result has an empty signal, and the values that would produce one. */
import { type RoundConfig, type ScreenedResult } from '@secagg/schema';
import { DEFAULT_WITHHOLD_BELOW } from '@secagg/schema/internal/layout/decode';
import { findPresence } from '@secagg/schema/internal/layout/presence';
import { type PairMinimum } from '@secagg/schema/internal/layout/signed-pairs';
import { type PublishedResult } from '../core/result/published-result';
import { getPresenceThreshold } from '../core/round/pair-minimum';

/**
 * A count with this many standard errors is nearly always published. The margin allows for chance, and for the limit on
 * the success rate's error, which needs a higher count if the rate is near 0 or 1.
 */
const RELIABLE_COUNT = DEFAULT_WITHHOLD_BELOW + 4;

/** A change that would produce a result. Its values are not rounded. */
export type Remedy =
  | { readonly kind: 'raise_epsilon'; readonly pairLimit: number }
  | { readonly kind: 'more_requests'; readonly requests: number };

export type Diagnosis =
  | { readonly cause: 'closed_pairs'; readonly requests: number; readonly requestsPerRouter: number }
  | { readonly cause: 'no_requests' }
  | { readonly cause: 'noisy_counts'; readonly noise: number; readonly remedy: Remedy };

export function diagnoseEmptySignal(result: ScreenedResult<PublishedResult>, config: RoundConfig): Diagnosis {
  const { noise_scale: noise, participant_count: routers } = result.signal;
  const { pair_minimum: minimum } = config.layout;
  if (minimum && result.withheld.every(({ reason }) => reason === 'few_routers'))
    return diagnoseClosedPairs(config, minimum, routers);
  if (noise === undefined) return { cause: 'no_requests' };
  return { cause: 'noisy_counts', noise, remedy: findRemedy(config, routers, noise) };
}

function diagnoseClosedPairs({ layout, privacy }: RoundConfig, minimum: PairMinimum, participants: number): Diagnosis {
  const { scale } = layout.fields[findPresence(layout.fields)];
  const variance = { numerator: privacy.noise_variance_numerator, denominator: privacy.noise_variance_denominator };
  const requests = getPresenceThreshold(minimum, scale, variance, participants) / scale;
  return { cause: 'closed_pairs', requests, requestsPerRouter: minimum.requests };
}

function findRemedy({ layout }: RoundConfig, routers: number, noise: number): Remedy {
  const { max_requests_per_pair: pairLimit = Infinity } = layout;
  const requests = RELIABLE_COUNT * noise;
  return requests > routers * pairLimit ? { kind: 'raise_epsilon', pairLimit } : { kind: 'more_requests', requests };
}
