import { hmac } from '@noble/hashes/hmac.js';
import { sha256 } from '@noble/hashes/sha2.js';
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js';
import { DpNoiseError } from '../errors';
import { assertArray, BYTE_ARRAYS, isCount } from '../validation';

export interface RequestLimits {
  /** c, the maximum number of requests from one requester in a round. At least 1. */
  readonly requestsPerRequester: number;
  /** The maximum number of requests in a round, which the layout's word size determines. At least 1. */
  readonly maxRequests: number;
}

/** The reason for excluding a request from a round. */
export type RequestRefusal = 'requester_limit' | 'round_limit';

/**
 * Selects the requests of a round for the privacy unit `request` (docs/reference/privacy.md).
 *
 * The selection depends only on each request's sender and position, never on its values. If one request's values become
 * zero, the selection stays the same, and the sums change only by that request's clipped vector. The object holds
 * requester ids only in memory, as HMAC-SHA256 digests under a key for this round.
 */
export class RequesterLimit {
  private readonly countByRequester = new Map<string, number>();
  private taken = 0;

  /**
   * @param hashKey at least 16 random bytes, generated for this round
   * @throws DpNoiseError `invalid`
   */
  constructor(
    private readonly limits: RequestLimits,
    private readonly hashKey: Uint8Array,
  ) {
    assertArray('hashKey', hashKey, BYTE_ARRAYS);
    if (isCount(limits.requestsPerRequester) && isCount(limits.maxRequests) && hashKey.length >= 16) return;
    throw new DpNoiseError(
      'invalid',
      'the limits must be positive integers, and the hash key must have at least 16 bytes',
      { ...limits },
    );
  }

  /**
   * Admits the next request, or returns the reason for excluding it.
   * @param requester the sender. If it is undefined, only `maxRequests` applies.
   */
  take(requester: string | undefined): RequestRefusal | undefined {
    if (this.taken >= this.limits.maxRequests) return 'round_limit';
    if (requester !== undefined) {
      const hash = bytesToHex(hmac(sha256, this.hashKey, utf8ToBytes(requester)));
      const before = this.countByRequester.get(hash) ?? 0;
      if (before >= this.limits.requestsPerRequester) return 'requester_limit';
      this.countByRequester.set(hash, before + 1);
    }
    this.taken += 1;
    return undefined;
  }
}
