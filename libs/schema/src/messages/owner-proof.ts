/** The header with which a node's owner signs a request to the node (docs/design/protocol.md, "Owner's requests"). */
import { encodeCanonical } from '../codec/canonical-cbor';

export const OWNER_PROOF_HEADER = 'secagg-owner-proof';

/** A node has at most two identity keys: its current one, and the next one during a renewal. */
export const MAX_OWNER_SIGNATURES = 2;

export interface OwnerRequest {
  /** The node's id. */
  readonly node: string;
  /** The single-use value that the node has issued. */
  readonly challenge: string;
  /** The HTTP method, in upper case. */
  readonly method: string;
  /** The path and query, without the prefix of any reverse proxy. */
  readonly target: string;
  readonly body: Uint8Array;
}

/** Returns the domain and the bytes of the owner's signature. A node never signs in this domain. */
export const encodeOwnerRequest = ({
  node,
  challenge,
  method,
  target,
  body,
}: OwnerRequest): [domain: { readonly type: string; readonly fleet: string }, bytes: Uint8Array] => [
  { type: 'owner-request', fleet: node },
  encodeCanonical([challenge, method, target, new Uint8Array(body)]),
];
