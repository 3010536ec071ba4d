/** Computes why a result has an empty signal, and the values that would produce one. */
import { type RoundConfig, type ScreenedResult } from '@secagg/schema';
import { DEFAULT_WITHHOLD_BELOW, findPresence, type PairMinimum } from '@secagg/schema/internal';
import { type PublishedResult } from '../core/result/published-result';
import { getPresenceThreshold } from '../core/round/pair-minimum';
import { honestQuorum } from '../core/round/privacy';

/** A count with this many standard errors passes the threshold in 98% of rounds. */
const RELIABLE_COUNT = DEFAULT_WITHHOLD_BELOW + 2;
const MIN_LATENCY_ERRORS = 4;
/**
 * The standard error of a latency is at most its bound times the
 * count's relative error, divided by sqrt(2). The factor allows for two more standard errors of chance.
 */
const RELIABLE_LATENCY = (MIN_LATENCY_ERRORS + 2) / Math.SQRT2;

/** A change that would produce a result. Its values are not rounded. */
export type Remedy =
  | { readonly kind: 'raise_epsilon'; readonly pairLimit: number }
  /** `requestsPerRouter` is present if the current limit per router is too low for these requests. */
  | { readonly kind: 'more_requests'; readonly requests: number; readonly requestsPerRouter: number | undefined }
  | { readonly kind: 'unit_request' }
  /** `boundRatio` is the largest useful ratio of the latency bound to the mean latency. */
  | { readonly kind: 'lower_latency_bound'; readonly boundRatio: number }
  /** This many routers with `requestsPerRouter` each could measure a latency of 1 s. */
  | { readonly kind: 'more_routers'; readonly routers: number; readonly requestsPerRouter: number };

export type Diagnosis =
  | { readonly cause: 'closed_pairs'; readonly requests: number; readonly requestsPerRouter: number }
  | { readonly cause: 'no_requests' }
  | { readonly cause: 'noisy_counts' | 'noisy_latencies'; readonly noise: number; readonly remedies: Remedy[] };

export function diagnoseEmptySignal(result: ScreenedResult<PublishedResult>, config: RoundConfig): Diagnosis {
  const { noise_scale: noise, participant_count: routers } = result.signal;
  const { pair_minimum: minimum } = config.layout;
  if (minimum && result.withheld.every(({ reason }) => reason === 'few_routers'))
    return diagnoseClosedPairs(config, minimum, routers);
  if (noise === undefined) return { cause: 'no_requests' };
  const cause = result.noisy ? 'noisy_latencies' : 'noisy_counts';
  return { cause, noise, remedies: listRemedies(result, config, noise) };
}

function diagnoseClosedPairs({ layout, privacy }: RoundConfig, minimum: PairMinimum, participants: number): Diagnosis {
  const { scale } = layout.fields[findPresence(layout.fields)];
  const variance = { numerator: privacy.noise_variance_numerator, denominator: privacy.noise_variance_denominator };
  const requests = getPresenceThreshold(minimum, scale, variance, participants) / scale;
  return { cause: 'closed_pairs', requests, requestsPerRouter: minimum.requests };
}

function listRemedies(result: ScreenedResult<PublishedResult>, config: RoundConfig, noise: number): Remedy[] {
  const { participant_count: routers } = result.signal;
  const { max_requests_per_router: maxRequests, max_requests_per_pair: pairLimit } = config.layout;
  const requests = RELIABLE_COUNT * noise;
  if (pairLimit !== undefined && requests > routers * pairLimit) return [{ kind: 'raise_epsilon', pairLimit }];
  if (config.privacy.unit !== 'request') return listUnitRouterRemedies(result, config, noise);
  const requestsPerRouter = requests > routers * maxRequests ? requests / routers : undefined;
  return [{ kind: 'more_requests', requests, requestsPerRouter }];
}

/** The noise is proportional to maxRequestsPerRouter, so neither more requests nor another limit can reduce its share. */
function listUnitRouterRemedies(
  { signal, noisy }: ScreenedResult<PublishedResult>,
  config: RoundConfig,
  noise: number,
): Remedy[] {
  const { max_requests_per_router: maxRequests, fields } = config.layout;
  const requestNoise = noise / maxRequests;
  const remedies: Remedy[] = [{ kind: 'unit_request' }];

  const counts = Object.values(noisy ?? {}).map(({ unclamped }) => unclamped.total_samples);
  const boundRatio = counts.reduce((a, b) => Math.max(a, b), 0) / noise / RELIABLE_LATENCY;
  if (boundRatio >= 2) remedies.push({ kind: 'lower_latency_bound', boundRatio });

  const latency = fields.find(({ name }) => name === 'latency');
  const boundSeconds = latency ? latency.bound_units / latency.scale : 0;
  const fullNoise = requestNoise * Math.sqrt(honestQuorum(config) / signal.participant_count);
  const routers =
    config.privacy.assumed_colluders + fullNoise * Math.max(RELIABLE_COUNT, RELIABLE_LATENCY * boundSeconds);
  return [...remedies, { kind: 'more_routers', routers, requestsPerRouter: maxRequests }];
}
