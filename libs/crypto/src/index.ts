export { type Hpke, type Sealed, type SealingSuite, sealingSuite } from './sealing';
export { type AddressedMessage } from './sealing/hpke';
export { generateIdentityKey, type IdentityKey, type MessageDomain, signMessage, verifyMessage } from './identity';
export { type MerkleTree, merkleTree, verifyInclusion } from './transcript/merkle';
export { type AtRest, atRest } from './at-rest';
export { hkdf } from './hkdf';
export { wipe } from './wipe';

// Types that documented signatures use.
export type { KemOpener, KemRecipient } from './sealing/kem';
export type { SealingSuiteId } from './sealing/suites';
