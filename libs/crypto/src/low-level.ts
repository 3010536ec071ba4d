/**
 * The primitives that `@secagg/protocol`, the services and the CLI are built on, such as `domainHash` and
 * `identityPublicKey`.
 *
 * The published types mark these names as deprecated, to direct other applications to `index.ts`. The build exempts the
 * types that the documented API of this library or of `@secagg/protocol` refers to.
 *
 * This list is frozen. Releases have exported every name in it, so none can be removed. A new public name belongs in
 * `index.ts`, and a new name for Secagg's own projects in `internal.ts`.
 */

// Key derivation, hashing and Merkle trees.
export { hkdfExpand, hkdfExtract } from './hkdf';
export { domainHash, domainMessage, type HashPart, lengthPrefixed } from './transcript/hashing';
export { merkleRoot, type ProvenLeaf, verifyNeighbours } from './transcript/merkle';

// Identity keys, and secrets in memory and at rest.
export { identityPublicKey } from './identity';
export { copySecret, secretBytes } from './wipe';
export { openIdentityKey, sealedIdentityLength, sealIdentityKey } from './at-rest';

// Sealing with HPKE.
export { type SealingSuiteId } from './sealing/suites';

// The pad cipher, and packed vectors.
export { padContext, type PadRound, type RouterPad, SEED_BYTES } from './pad/keystream';
export { pack, packedLength, unpack, WordSum } from './pad/words';

// Replicated secret sharing: committees, pieces and seeds.
export { holds, pieces, quorum, tolerance, type Tolerance, usableThreshold } from './replication/committee';
export {
  boxPlaintext,
  type CommitmentContext,
  commitmentList,
  drawSeeds,
  matchesCommitment,
  openBoxPlaintext,
  type Seeds,
} from './replication/seeds';

// Cipher suites for vectors.
// Unreviewed: the lattice cipher, which the `rlwe` suites select (docs/design/rlwe.md).
export { type Suite, suiteByName, suiteBytes, suiteHasRoom, vectorCipher, type VectorShape } from './suites/suite';
export type { CiphertextSum, KeystreamSum, VectorCipher } from './suites/vector-cipher';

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
