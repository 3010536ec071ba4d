/**
 * Creates and checks the proof of one contribution (docs/design/verified-inputs.md, "Messages").
 *
 * The router publishes all verifier shares, and each member confirms its own. The round therefore needs no exchange
 * between members, and evidence needs no honest majority. If members reported the shares instead, every voter would
 * need all ciphertexts.
 */
import { boxPlaintext, type Seeds } from '@secagg/crypto/internal/replication/seeds';
import { lengthPrefixed } from '@secagg/crypto/internal/transcript/hashing';
import {
  type ContributionContext,
  type InputProofs,
  proofBinding,
} from '@secagg/crypto/internal/verified-inputs/proof-system';
import { addNoise } from '@secagg/dp-noise';
import {
  type Bytes,
  type ContributionHeader,
  type MemberIndex,
  type RandomBytes,
  type Report,
  type RoundConfig,
  SecaggError,
} from '@secagg/schema';
import { type AnnouncedRound } from '../round/verified-round';

/** The fields of a header that a proof depends on. */
export type ProofHeader = Pick<ContributionHeader, 'router' | 'commitments_digest' | 'proof'>;

export const proofContext = (
  round: AnnouncedRound,
  { router, commitments_digest }: ProofHeader,
): ContributionContext => ({
  configHash: round.configHash,
  router,
  commitmentsDigest: commitments_digest,
  pad: round.pad(router),
});

/** Draws a router's noise within the bounds of the statement. The caller must wipe it. */
export function drawBoundedNoise(
  { config, dimension }: AnnouncedRound,
  proofs: InputProofs,
  random: RandomBytes,
): Float64Array {
  const { noise_variance_numerator: numerator, noise_variance_denominator: denominator } = config.privacy;
  const noise = new Float64Array(dimension);
  if (numerator === 0) return noise;
  do addNoise(noise.fill(0), { numerator, denominator }, random);
  while (!proofs.acceptsNoise(noise));
  return noise;
}

/** Extends the associated data of a box, so that the box opens only under a header with the same proof. */
export const bindToProof = (aad: Bytes, round: AnnouncedRound, header: ProofHeader): Bytes =>
  header.proof ? Buffer.concat([aad, lengthPrefixed(proofBinding(proofContext(round, header), header.proof))]) : aad;

/** Throws `invalid` unless a header has the digests of a proof exactly if the round verifies inputs. */
export function checkProofDigests(config: RoundConfig, { proof, box_digests, router }: ContributionHeader): void {
  const expected = config.verified_inputs ? box_digests.length : 0;
  const actual = proof?.share_digests.length ?? 0;
  if (actual !== expected)
    throw new SecaggError('invalid', `expected ${expected} digests of verifier shares, got ${actual}`, {
      party: router,
      round: config.round,
    });
}

/**
 * Returns whether a ciphertext passes the public verification, which is always true if the round does not verify
 * inputs.
 * @throws SecaggError `malformed` or `not_canonical` if the ciphertext is not a valid encoding.
 */
export function hasValidProof(round: AnnouncedRound, header: ProofHeader, ciphertext: Bytes): boolean {
  const proofs = round.proofs();
  const { proof } = header;
  return !proofs || (proof !== undefined && proofs.verify(proofContext(round, header), { ciphertext, proof }));
}

/**
 * Checks the verifier shares of the pieces that a member holds. If they are false, the router is malicious, and this
 * function returns the member's seeds so that the member can publish them as proof.
 */
export function disputeShares(
  round: AnnouncedRound,
  header: ProofHeader,
  member: MemberIndex,
  seeds: Seeds,
): Bytes | undefined {
  const proofs = round.proofs();
  if (!proofs || !header.proof || proofs.confirmsShares(proofContext(round, header), header.proof, member, seeds))
    return undefined;
  return boxPlaintext(round.epoch.pieces, member, seeds);
}

/** Limits the disputes in a report, so that the report stays within its maximum size. */
const MAX_DISPUTES = 128;
const MAX_DISPUTED_SEED_BYTES = 64 * 1024;

/**
 * Returns the `disputes` field of a report. Contributions beyond its capacity are only declared unusable.
 *
 * A member that finds more false shares than true ones disputes nothing, because the likely cause is a bug in the
 * member. If t members with the same bug published their seeds, the coordinator could decrypt honest routers' vectors.
 * @param confirmed The number of contributions whose shares the member confirmed.
 */
export function listDisputes(
  confirmed: number,
  disputed: ReadonlyMap<number, Bytes> = new Map(),
): Pick<Report, 'disputes'> {
  const all = [...disputed].map(([index, seeds]) => ({ index, seeds }));
  if (all.length === 0 || all.length > confirmed) return {};
  return { disputes: all.slice(0, Math.min(MAX_DISPUTES, Math.floor(MAX_DISPUTED_SEED_BYTES / all[0].seeds.length))) };
}

/** Throws `invalid` unless a report's disputes name contributions in increasing order, in a round with proofs. */
export function checkDisputes(config: RoundConfig, { disputes = [], count }: Report, party: string): void {
  const limit = config.verified_inputs ? count : 0;
  if (!disputes.every(({ index }, i) => index < limit && (i === 0 || disputes[i - 1].index < index)))
    throw new SecaggError('invalid', 'disputes must name contributions with proofs, in increasing order', { party });
}
