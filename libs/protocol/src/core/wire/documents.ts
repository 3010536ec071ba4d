/** Signs and verifies documents, each under the signature domain of its type and fleet. */
import { signMessage, verifyMessage } from '@secagg/crypto/internal/identity';
import { type Bytes, type Message, type PartyId, SecaggError, type Signed } from '@secagg/schema';
import { checkBytes } from '@secagg/schema/internal/bytes';

export function signDocument<T>(message: Message<T>, fleet: string, body: T, secretKey: Bytes): Signed {
  checkBytes('secretKey', secretKey);
  const bytes = message.encode(body);
  return { body: bytes, signature: signMessage(secretKey, { type: message.type, fleet }, bytes) };
}

export function isSignedBy<T>(message: Message<T>, fleet: string, signed: Signed, publicKey: Bytes): boolean {
  checkBytes('publicKey', publicKey);
  return verifyMessage(publicKey, { type: message.type, fleet }, signed.signature, signed.body);
}

/**
 * Verifies a document's signature and then decodes it.
 * @throws SecaggError `bad_signature`, naming `party`, or a decoding error.
 */
export function openDocument<T>(
  message: Message<T>,
  fleet: string,
  signed: Signed,
  publicKey: Bytes,
  party?: string,
): T {
  checkBytes('publicKey', publicKey);
  const problem = `the ${message.type} is not signed by ${party ?? 'its claimed signer'}`;
  if (!isSignedBy(message, fleet, signed, publicKey)) throw new SecaggError('bad_signature', problem, { party });
  return message.decode(signed.body);
}

/** A party's id and its long-term signing key. */
export interface Identity {
  readonly id: PartyId;
  /** The 32-byte Ed25519 seed. */
  readonly secretKey: Bytes;
  /** The replacement key during a key rotation. It takes effect as soon as a roster certifies it. */
  readonly nextKey?: Bytes;
}

export const sameBytes = (a: Bytes, b: Bytes): boolean => {
  checkBytes('a', a);
  checkBytes('b', b);
  return a.length === b.length && Buffer.compare(a, b) === 0;
};
export const hex = (bytes: Bytes): string => {
  checkBytes('bytes', bytes);
  return Buffer.from(bytes).toString('hex');
};

export const sameDocument = (a: Signed, b: Signed): boolean =>
  sameBytes(a.body, b.body) && sameBytes(a.signature, b.signature);
