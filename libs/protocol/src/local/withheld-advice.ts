/** Withholds what a result of the high-level API cannot support, and explains an empty signal. */
import { DEFAULT_WITHHOLD_BELOW, type RoundConfig, type ScreenedResult } from '@secagg/schema';
import { addBounds, findPresence, type PairMinimum, presentResult, selectResultKeys } from '@secagg/schema/internal';
import { type OpenedRound } from '../core/result/audited-round';
import { type PublishedResult, publishedResult, roundEvidence } from '../core/result/published-result';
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

/** The coordinator cannot distinguish misspelt pairs from low traffic, because nodes never send unlisted names. */
const CHECK_NAMES = "Also check each node's signalReport for pairs that the catalogue lacks";

const format = (value: number): string => Math.ceil(value).toLocaleString('en-US');

/**
 * Decodes a round, and withholds the values that are mostly noise by the same rule as the services.
 * @param catalogue The pairs to show. Defaults to all pairs of the round.
 * @param clusterHash The signal's `cluster_hash`. Defaults to the cluster's name in the round.
 */
export function screenResult(
  audited: OpenedRound,
  catalogue?: readonly string[],
  clusterHash: string = audited.round.config.cluster,
): ScreenedResult<PublishedResult> {
  const published = publishedResult(audited);
  const decoded = { ...published, signal: { ...published.signal, cluster_hash: clusterHash } };
  const listed = new Set(catalogue);
  const result = catalogue ? selectResultKeys(decoded, (key) => listed.has(key)) : decoded;
  const evidence = roundEvidence(audited, result);
  return presentResult(addBounds(result, audited.round.config.layout), evidence ? [evidence] : []);
}

function explainClosedPairs({ layout, privacy }: RoundConfig, minimum: PairMinimum, participants: number): string {
  const { scale } = layout.fields[findPresence(layout.fields)];
  const variance = { numerator: privacy.noise_variance_numerator, denominator: privacy.noise_variance_denominator };
  const needed = getPresenceThreshold(minimum, scale, variance, participants) / scale;
  return (
    `too few routers used any model-task pair, so every pair remained encrypted; a pair needs more than about ` +
    `${format(needed)} requests in a round, of which each router supplies at most ${format(minimum.requests)}; ` +
    'lengthen the period, list fewer tasks, or send rounded rates with more decimal places'
  );
}

/** If the signal is empty, lists the changes that would produce a result, with the values that they need. */
export function explainEmptySignal(
  result: ScreenedResult<PublishedResult>,
  config: RoundConfig,
): { reason?: 'all_withheld'; message?: string } {
  if (Object.keys(result.signal.reward_signals).length > 0) return {};
  return { reason: 'all_withheld', message: `${describeRemedies(result, config)}. ${CHECK_NAMES}` };
}

function describeRemedies({ signal, noisy, withheld }: ScreenedResult<PublishedResult>, config: RoundConfig): string {
  const { noise_scale: noise, participant_count: routers } = signal;
  const { pair_minimum: minimum } = config.layout;
  if (minimum && withheld.every(({ reason }) => reason === 'few_routers'))
    return explainClosedPairs(config, minimum, routers);
  if (noise === undefined) return 'no router reported requests for any model-task pair in the catalogue';

  const { max_requests_per_router: maxRequests, max_requests_per_pair: pairLimit, fields } = config.layout;
  const remedies: string[] = [];
  if (pairLimit !== undefined && RELIABLE_COUNT * noise > routers * pairLimit) {
    remedies.push(`raise privacy.epsilon, because a router counts at most ${format(pairLimit)} requests per pair`);
  } else if (config.privacy.unit === 'request') {
    const needed = RELIABLE_COUNT * noise;
    const limit =
      needed > routers * maxRequests ? `, and raise maxRequestsPerRouter to ${format(needed / routers)}` : '';
    remedies.push(`report at least ${format(needed)} requests for one pair across all routers${limit}`);
  } else {
    // The noise is proportional to maxRequestsPerRouter, so neither more requests nor another limit can reduce its share.
    const requestNoise = noise / maxRequests;
    remedies.push(
      `use the option unit: 'request', which needs ${format(RELIABLE_COUNT * requestNoise)} requests per pair`,
    );
    const latency = fields.find(({ name }) => name === 'latency');
    const boundSeconds = latency ? latency.bound_units / latency.scale : 0;
    const counts = Object.values(noisy ?? {}).map(({ unclamped }) => unclamped.total_samples);
    const boundRatio = counts.reduce((a, b) => Math.max(a, b), 0) / noise / RELIABLE_LATENCY;
    if (boundRatio >= 2)
      remedies.push(`set fields.latencyBoundSeconds to at most ${Math.floor(boundRatio)} times your mean latency`);
    const fullNoise = requestNoise * Math.sqrt(honestQuorum(config) / routers);
    const needed =
      config.privacy.assumed_colluders + fullNoise * Math.max(RELIABLE_COUNT, RELIABLE_LATENCY * boundSeconds);
    remedies.push(
      `use ${format(needed)} routers, all required by minParticipants and each with ${format(maxRequests)} requests ` +
        'for one pair, to measure a latency of 1 s',
    );
  }
  const cause = noisy
    ? 'every latency is mostly noise (`noisy` has the estimates and their standard errors)'
    : `no model-task pair has enough requests relative to the noise (about ${format(noise)} per count)`;
  return `${cause}; ${remedies.join('; or ')}`;
}
