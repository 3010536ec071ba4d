/** Signs the requests that a node accepts only from its owner. */
import { SecaggError } from '@secagg/schema';
import {
  encodeOwnerRequest,
  OWNER_PROOF_HEADER,
  type OwnerRequest,
} from '@secagg/schema/internal/messages/owner-proof';

/** Proves access to a node's identity key. */
export interface NodeOwner {
  /** The node's id. */
  readonly id: string;
  /**
   * Returns the signature of `signMessage` from `@secagg/crypto` under the node's identity key. During a renewal, also
   * return the signature under its next key.
   */
  readonly sign: (domain: { readonly type: string; readonly fleet: string }, bytes: Uint8Array) => Uint8Array[];
}

/** A challenge can expire, or be used by a concurrent request, before the signature arrives. */
const MAX_SIGNED_ATTEMPTS = 3;

/** Sends a request, and repeats it with a signature over the challenge in the node's rejection. */
export async function sendAsOwner<Reply>(
  owner: NodeOwner,
  request: Omit<OwnerRequest, 'node' | 'challenge'>,
  send: (headers: Record<string, string>) => Promise<Reply>,
): Promise<Reply> {
  if (typeof owner?.id !== 'string' || typeof owner.sign !== 'function')
    throw new SecaggError(
      'invalid',
      "this call must be signed with the node's identity key; pass the option owner: { id, sign }",
    );
  let signed: string | undefined;
  let headers: Record<string, string> = {};
  for (let attempt = 0; ; attempt++) {
    try {
      return await send(headers);
    } catch (error) {
      const challenge = error instanceof SecaggError ? error.details.challenge : undefined;
      // The node retains its challenge if the key is wrong.
      if (typeof challenge !== 'string' || challenge === signed || attempt === MAX_SIGNED_ATTEMPTS) throw error;
      signed = challenge;
      const signatures = owner.sign(...encodeOwnerRequest({ ...request, node: owner.id, challenge }));
      headers = { [OWNER_PROOF_HEADER]: signatures.map((bytes) => Buffer.from(bytes).toString('base64url')).join() };
    }
  }
}
