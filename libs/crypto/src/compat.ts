/**
 * Exports that are not part of the documented API. This is not dead code. `@secagg/protocol`, the services and the CLI
 * import most of them, such as `domainHash` and `identityPublicKey`. The published types declare these names
 * deprecated, but only to discourage their use outside Secagg. The build exempts the types that the documented
 * API of this library or of `@secagg/protocol` refers to.
 *
 * Earlier releases exported every name here, so none can be removed. Do not add to the list: a new public name belongs
 * in `index.ts`, and a new name for Secagg's own projects in `internal.ts`.
 */

// Key derivation, hashing and Merkle trees.
export { hkdfExpand, hkdfExtract, hmacSha256 } from './hkdf';
export { DOMAIN_PREFIX, domainHash, domainMessage, type HashPart, lengthPrefixed } from './transcript/hashing';
export { merkleRoot, type ProvenLeaf, verifyNeighbours } from './transcript/merkle';

// Identity keys, and secrets in memory and at rest.
export { identityPublicKey } from './identity';
export { copySecret, secretBytes } from './wipe';
export { atRestOverhead, openIdentityKey, sealedIdentityLength, sealIdentityKey } from './at-rest';

// Sealing with HPKE.
export { dhkemX25519, type SealingSuiteId, sealingSuiteIds } from './sealing/suites';
export { unsafeReplayRandom } from './sealing/unsafe-replay-random';

// The pad cipher, and packed vectors.
export { encryptVector } from './pad/pad-cipher';
export { padContext, type PadRound, type RouterPad, SEED_BYTES } from './pad/keystream';
export { PackedSum } from './pad/packed-sum';
export { pack, packedLength, unpack, WordSum } from './pad/words';

// Replicated secret sharing: committees, pieces and seeds.
export {
  assignPieces,
  checkCommittee,
  holds,
  maskOf,
  MAX_MEMBERS,
  MAX_PIECES,
  pieces,
  piecesHeldBy,
  quorum,
  tolerance,
  type Tolerance,
  usableThreshold,
} from './replication/committee';
export {
  boxPlaintext,
  COMMITMENT_BYTES,
  type CommitmentContext,
  commitmentList,
  commitmentOf,
  drawSeeds,
  matchesCommitment,
  openBoxPlaintext,
  type Seeds,
  seedsFromPlaintext,
} from './replication/seeds';

// Cipher suites for vectors.
// Unreviewed: the lattice cipher, which the `rlwe` suites select (docs/design/rlwe.md).
export {
  padSuite,
  rlweElement,
  type Suite,
  suiteByName,
  suiteBytes,
  suiteHasRoom,
  suiteNames,
  vectorCipher,
  type VectorShape,
} from './suites/suite';
export type { CiphertextSum, KeystreamSum, VectorCipher } from './suites/vector-cipher';
export { latticeKernel, type LatticeKernel } from './rlwe/lattice-kernel';

// Unreviewed: the proofs of verified inputs (docs/design/verified-inputs.md).
export {
  coarsenFields,
  findTermsProblem,
  type InputTerms,
  offsetBounds,
  TRUNCATION_PROBABILITY,
  type VectorBounds,
  verifiedRequestNorm,
  verifiedWordBits,
} from './verified-inputs/bounds';
export { type ProofContext } from './verified-inputs/challenges';
export {
  type ContributionContext,
  type Forgery,
  InputProofs,
  proofBinding,
  type ProofCommittee,
  type ProvenCiphertext,
} from './verified-inputs/proof-system';

// Aliases for names that earlier releases exported.
export type { KemOpener as SealingOpener, KemRecipient as SealingRecipient } from './sealing/kem';
