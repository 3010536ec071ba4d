/** Withholds what a result of the high-level API cannot support. */
import { type ScreenedResult } from '@secagg/schema';
import { selectResultKeys } from '@secagg/schema/internal/layout/omit-watch-keys';
import { presentResult } from '@secagg/schema/internal/layout/present-result';
import { addBounds } from '@secagg/schema/internal/layout/result-bounds';
import { type OpenedRound } from '../core/result/audited-round';
import { type PublishedResult, publishedResult, roundEvidence } from '../core/result/published-result';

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
