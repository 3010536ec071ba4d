/**
 * Signs GET requests to a coordinator (docs/design/protocol.md, "Signed reads").
 *
 * A shared token would have to change with every revocation, and client certificates end at the reverse proxy. The
 * signature has its own header, because a proxy may need `Authorization`. It has no nonce, because that would cost a
 * database write for each poll.
 */
import { identityPublicKey, type MessageDomain, signMessage, verifyMessage } from '@secagg/crypto/internal/identity';
import { type Bytes, type PartyId, type Signed } from '@secagg/schema';
import { encodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import { type ReadProof, readProofMessage } from '@secagg/schema/internal/messages/read-proof';
import { unlessRefused } from '@secagg/schema/internal/problems';
import { hex } from '../wire/documents';

export interface ReaderKeys {
  /** The authority's public key that the reader trusts. */
  readonly authorityKey: Bytes;
  readonly party?: PartyId | undefined;
  /** One to three Ed25519 seeds. Undefined entries are skipped. */
  readonly secretKeys: readonly (Bytes | undefined)[];
  /** The invitation, if one of the keys belongs to it. */
  readonly invitation?: Signed;
}

type ReadClaim = Omit<ReadProof, 'signatures'>;

const getDomain = ({ authority }: ReadClaim): MessageDomain => ({ type: readProofMessage.type, fleet: hex(authority) });

/** The query is decoded and sorted, because some proxies re-encode or reorder it. */
function encodeRead({ party, at_ms: atMs }: ReadClaim, target: string): Bytes {
  const [path] = target.split('?', 1);
  const query = new URLSearchParams(target.slice(path.length));
  query.sort();
  return encodeCanonical([party ?? '', atMs, path, [...query]]);
}

/**
 * Returns the value of the `Secagg-Signature` header.
 * @param target The path and query, without the prefix of any reverse proxy.
 */
export function signRead(keys: ReaderKeys, target: string, atMs: number): string {
  const { authorityKey: authority, party, invitation } = keys;
  const claim: ReadClaim = { v: 1, authority, at_ms: atMs, ...(party && { party }), ...(invitation && { invitation }) };
  const bytes = encodeRead(claim, target);
  const signatures = keys.secretKeys
    .filter((key) => key !== undefined)
    .map((key) => ({ public_key: identityPublicKey(key), signature: signMessage(key, getDomain(claim), bytes) }));
  return Buffer.from(readProofMessage.encode({ ...claim, signatures })).toString('base64url');
}

/** Decodes the header without verifying it. Returns undefined if it is malformed. */
export const parseReadProof = (header: string): ReadProof | undefined =>
  unlessRefused(() => readProofMessage.decode(new Uint8Array(Buffer.from(header, 'base64url'))));

export const isReadSigned = (claim: ReadClaim, target: string, signer: ReadProof['signatures'][number]): boolean =>
  verifyMessage(signer.public_key, getDomain(claim), signer.signature, encodeRead(claim, target));
