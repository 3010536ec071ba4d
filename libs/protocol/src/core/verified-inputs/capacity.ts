/** The size of contributions with proofs, and the number of them that a transcript can store. */
import { pieces } from '@secagg/crypto/internal/replication/committee';
import { type InputTerms } from '@secagg/crypto/internal/verified-inputs/bounds';
import { InputProofs, type ProofCommittee } from '@secagg/crypto/internal/verified-inputs/proof-system';
import { verifiedWordBits } from '@secagg/crypto/internal/verified-inputs/terms';
import { SecaggError } from '@secagg/schema';
import { requestNorm } from '@secagg/schema/internal/layout/request-norm';
import { buildSignedFields, type SignedLayout } from '@secagg/schema/internal/layout/signed-layout';

/** The share of the 1 GB limit on a stored transcript that ciphertexts and their headers may use. */
export const MAX_CONTRIBUTIONS_BYTES = 800_000_000;
export const HEADER_BYTES = 4096;
/** One router's noise in a small fleet at epsilon 0.5, as a multiple of the sensitivity. Sizes hardly depend on it. */
const TYPICAL_NOISE = 5;

const getStoredBytes = (terms: InputTerms, committee: ProofCommittee): number =>
  InputProofs.create(terms, committee, verifiedWordBits(terms)).cipher.ciphertextBytes + HEADER_BYTES;

/**
 * Lowers the terms' limit on participants to the number of contributions that a transcript can store.
 * @param needed The number of routers below which the limit must not be lowered.
 * @throws SecaggError `invalid` if the transcript is too small, or if the terms exceed a limit of the proof system.
 */
export function fitParticipants(terms: InputTerms, committee: ProofCommittee, needed: number): number {
  const planned = terms.layout.max_participants;
  const capacity = Math.floor(MAX_CONTRIBUTIONS_BYTES / getStoredBytes(terms, committee));
  const required = Math.min(planned, needed);
  if (capacity >= required) return Math.min(planned, capacity);
  const problem = `a transcript can store ${capacity} contributions with proofs of this size, got ${required}`;
  throw new SecaggError('invalid', `${problem}; list fewer models or tasks`, { path: 'maxParticipants' });
}

/**
 * Estimates the bytes that one contribution with a proof occupies in a transcript, including its header.
 * @throws SecaggError `invalid` if the layout does not sign pairs, or if proofs do not support this many.
 */
export function estimateProvenBytes(
  signed: SignedLayout,
  keyCount: number,
  { size, threshold }: { readonly size: number; readonly threshold: number },
): number {
  if (!signed.pairs) throw new SecaggError('invalid', 'the layout does not sign pairs', { path: 'layout.pairs' });
  const total = keyCount * signed.pairs.max_requests;
  const layout = {
    keys: Array.from({ length: keyCount }, (_, i) => `model:${i}`),
    fields: buildSignedFields(signed),
    max_requests_per_router: total,
    max_requests_per_pair: signed.pairs.max_requests,
    pair_minimum: signed.pairs.minimum,
    max_participants: 1,
  };
  const variance = { numerator: (TYPICAL_NOISE * requestNorm(layout)) ** 2, denominator: 1 };
  return getStoredBytes({ layout, maxScored: total, variance }, { size, pieces: pieces(size, threshold) });
}
