/**
 * Checks the announcement of a stored round whose proofs have limits per router (docs/design/annex.md, "Checks with
 * limits per router"). `checkInputTerms` runs checks 1 and 4 to 6, which signed pairs share.
 */
import { verifiedRequestNorm } from '@secagg/crypto/internal/stored-rounds/router-bounds';
import { type InputTerms } from '@secagg/crypto/internal/verified-inputs/bounds';
import { type ClusterPolicy, type RoundConfig } from '@secagg/schema';

/** Yields each condition with the problem to report if it is not met. Each one may rely on the earlier ones. */
export function* listRouterLimitChecks(
  limits: NonNullable<ClusterPolicy['verified_inputs']>,
  { layout, privacy, suite }: RoundConfig,
  terms: InputTerms,
): Generator<[isMet: boolean, problem: string]> {
  // Check 2.
  yield [privacy.unit === 'request' && !layout.vector, 'the proofs require the privacy unit request'];
  yield [suite === 'pad', 'the proofs require the suite pad'];
  yield [privacy.sampling_ppm === undefined, 'a sampled round cannot verify inputs'];

  // Check 3.
  const requests = layout.max_requests_per_router;
  const maxRequests = limits.max_requests_per_router;
  yield [requests <= maxRequests, `expected at most ${maxRequests} requests per router, got ${requests}`];
  const scored = terms.maxScored;
  const maxScored = Math.min(requests, limits.max_scored_per_router);
  yield [scored <= maxScored, `expected at most ${maxScored} scored requests per router, got ${scored}`];

  // Check 7. Removing one scored request can admit the score of another request, so the clip norm must cover both.
  const norm = verifiedRequestNorm(terms);
  yield [privacy.clip_norm >= norm, `the limit on scores needs a clip norm of ${norm}, got ${privacy.clip_norm}`];
}
