export { type Hpke, type Sealed, type SealingSuite, sealingSuite } from './sealing';
export { generateIdentityKey, type IdentityKey, type MessageDomain, signMessage, verifyMessage } from './identity';
export { type MerkleTree, merkleTree, verifyInclusion } from './transcript/merkle';
export { type AtRest, atRest } from './at-rest';
export { hkdf } from './hkdf';
export { wipe } from './wipe';

// @internal The exports below serve Secagg's own packages. They stay importable, but the API reference omits them.
export * from './hkdf';
export * from './transcript/hashing';
export * from './transcript/merkle';
export { encryptVector } from './pad/pad-cipher';
export { type PadRound, type RouterPad, padContext, SEED_BYTES } from './pad/keystream';
export { PackedSum } from './pad/packed-sum';
export { pack, packedLength, unpack, WordSum } from './pad/words';
export * from './replication/committee';
export * from './replication/seeds';
export * from './suites/suite';
export * from './suites/vector-cipher';
export * from './rlwe/lattice-kernel';
export * from './sealing';
export * from './verified-inputs';
export { identityPublicKey } from './identity';
export { copySecret, secretBytes } from './wipe';
export { atRestOverhead, openIdentityKey, sealedIdentityLength, sealIdentityKey } from './at-rest';
