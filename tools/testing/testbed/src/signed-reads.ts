import { type Identity } from '@secagg/protocol';
import { signRead } from '@secagg/protocol/internal';
import { type Bytes } from '@secagg/schema';

/** Returns the `signRead` option of a client that reads from the coordinator as the given party. */
export const createReadSigner =
  (authorityKey: Bytes, { id, secretKey }: Identity) =>
  (target: string, atMs: number): string =>
    signRead({ authorityKey, party: id, secretKeys: [secretKey] }, target, atMs);
