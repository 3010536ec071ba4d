/**
 * Measures the current speed of the processor. On a shared machine, the same work can take 1.6 times as long from one
 * second to the next, so a time is comparable only with a reference that was measured at the same moment.
 */
import { randomBytes } from 'node:crypto';
import { generateIdentityKey, signMessage, verifyMessage } from '@secagg/crypto';
import { median } from './measure';

const { publicKey, secretKey } = generateIdentityKey((length) => new Uint8Array(randomBytes(length)));
const domain = { type: 'floor', fleet: 'bench' };
/** About the size of a contribution's header. */
const message = randomBytes(600);

export const signReference = (): Uint8Array => signMessage(secretKey, domain, message);
const signature = signReference();

/** The median of several runs has warm caches and did not wait for a core. */
const RUNS_PER_SAMPLE = 5;

/** Returns the time that verifying one signature takes now, in milliseconds. */
export function measureVerifyMs(): number {
  const times = Array.from({ length: RUNS_PER_SAMPLE }, () => {
    const startMs = performance.now();
    verifyMessage(publicKey, domain, signature, message);
    return performance.now() - startMs;
  });
  return median(times);
}
