/**
 * Names that earlier releases exported, and that no other app or library of Secagg imports. This library may still use
 * them itself, and tests and tools may import them.
 *
 * This list is frozen: do not add or delete a name. If the product needs one again, move it to `low-level.ts`.
 */

// Key derivation, hashing and Merkle trees.
export { hmacSha256 } from './hkdf';
export { DOMAIN_PREFIX } from './transcript/hashing';

// Identity keys, and secrets in memory and at rest.
export { atRestOverhead } from './at-rest';

// Sealing with HPKE.
export { dhkemX25519, sealingSuiteIds } from './sealing/suites';
export { unsafeReplayRandom } from './sealing/unsafe-replay-random';

// The pad cipher, and packed vectors.
export { encryptVector } from './pad/pad-cipher';
export { PackedSum } from './pad/packed-sum';

// Replicated secret sharing: committees, pieces and seeds.
export { assignPieces, checkCommittee, maskOf, MAX_MEMBERS, MAX_PIECES, piecesHeldBy } from './replication/committee';
export { COMMITMENT_BYTES, commitmentOf, seedsFromPlaintext } from './replication/seeds';

// Cipher suites for vectors.
// Unreviewed: the lattice cipher, which the `rlwe` suites select (docs/design/rlwe.md).
export { padSuite, rlweElement, suiteNames } from './suites/suite';
export { latticeKernel, type LatticeKernel } from './rlwe/lattice-kernel';

// Aliases for names that earlier releases exported.
export type { KemOpener as SealingOpener, KemRecipient as SealingRecipient } from './sealing/kem';
