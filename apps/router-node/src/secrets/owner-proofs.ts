/**
 * Verifies that a request comes from a client that can read the node's identity key
 * (docs/design/adr/0334-only-the-owner-changes-its-choices.md).
 */
import { verifyMessage } from '@secagg/crypto';
import { identityPublicKey } from '@secagg/crypto/internal/identity';
import { type FleetView, ownKey } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { hex, type Identity } from '@secagg/protocol/internal/core/wire/documents';
import { type RandomBytes } from '@secagg/schema';
import {
  encodeOwnerRequest,
  MAX_OWNER_SIGNATURES,
  type OwnerRequest,
} from '@secagg/schema/internal/messages/owner-proof';

const CHALLENGE_BYTES = 32;
/** Limits how long an attacker can withhold a signed request that it has intercepted. */
const LIFETIME_MS = 60_000;

export interface OwnerParts {
  readonly identity: Identity;
  readonly fleet: { readonly view: Pick<FleetView, 'certificates'> | undefined };
  readonly random: RandomBytes;
  readonly now: () => number;
}

export class OwnerProofs {
  /** Only in memory, so that neither a restart nor a restored backup makes a proof valid again. */
  private issued: { readonly challenge: string; readonly atMs: number } | undefined;

  constructor(private readonly node: OwnerParts) {}

  /** Returns the value that the next proof must sign. Other clients cannot invalidate it by requesting it too. */
  getChallenge(): string {
    const nowMs = this.node.now();
    if (!this.issued || Math.abs(nowMs - this.issued.atMs) > LIFETIME_MS)
      this.issued = { challenge: hex(this.node.random(CHALLENGE_BYTES)), atMs: nowMs };
    return this.issued.challenge;
  }

  /** Returns true, and withdraws the challenge, if the header has a valid signature over it and the request. */
  redeem(header: string, request: Omit<OwnerRequest, 'node' | 'challenge'>): boolean {
    const node = this.node.identity.id;
    const [domain, bytes] = encodeOwnerRequest({ ...request, node, challenge: this.getChallenge() });
    const signatures = header.split(',', MAX_OWNER_SIGNATURES).map((text) => Buffer.from(text, 'base64url'));
    const isValid = this.listPublicKeys().some((key) =>
      signatures.some((signature) => verifyMessage(key, domain, signature, bytes)),
    );
    if (isValid) this.issued = undefined;
    return isValid;
  }

  /** Omits a key that the roster has replaced, because the owner may have replaced it after a theft. */
  private listPublicKeys(): Uint8Array[] {
    const { identity, fleet } = this.node;
    const active = fleet.view ? ownKey(fleet.view, identity) : identity.secretKey;
    return [active, identity.nextKey].flatMap((key) => (key ? [identityPublicKey(key)] : []));
  }
}
