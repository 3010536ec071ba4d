/**
 * Measures Prio3SumVec in `@divviup/prio3`, with two aggregators. Its statement is that every element is in range,
 * which differs from Secagg's. This library uses BigInt, so native Prio3 is much faster than it.
 */
import { randomBytes, randomInt } from 'node:crypto';

export interface Prio3Cost {
  /** The CPU time to shard one vector and prove it valid. It does not include noise or encrypting the shares. */
  readonly clientMs: number;
  readonly uploadBytes: number;
  /** The CPU time of one aggregator to query its share of the proof. */
  readonly aggregatorMs: number;
}

/** This is less than a coordinate of the Secagg benchmark, which needs at least 24 bits for 1,000 requests. */
const BITS = 16;
const WARM_UP_LENGTH = 32;

/** @throws Error if the aggregators reject the report or do not recover the vector */
export async function measurePrio3(length: number): Promise<Prio3Cost> {
  await runReport(Math.min(length, WARM_UP_LENGTH));
  return runReport(length);
}

async function measureCpu<T>(work: () => Promise<T>): Promise<[result: T, ms: number]> {
  const before = process.cpuUsage();
  const result = await work();
  const { user, system } = process.cpuUsage(before);
  return [result, (user + system) / 1000];
}

/** Takes one report from the client to the aggregate. One is enough, because it takes seconds. */
async function runReport(length: number): Promise<Prio3Cost> {
  const { Prio3SumVec } = await import('@divviup/prio3');
  // This chunk length minimises the size of the proof.
  const vdaf = new Prio3SumVec({ shares: 2, length, bits: BITS, chunkLength: Math.ceil(Math.sqrt(length * BITS)) });
  const vector = Array.from({ length }, () => randomInt(2 ** BITS));
  const nonce = randomBytes(vdaf.nonceSize);
  const verifyKey = randomBytes(vdaf.verifyKeySize);
  const [{ publicShare, inputShares }, clientMs] = await measureCpu(() =>
    vdaf.shard(vector, nonce, randomBytes(vdaf.randSize)),
  );
  const [prepared, preparationMs] = await measureCpu(() =>
    Promise.all(inputShares.map((share, id) => vdaf.prepareInit(verifyKey, id, null, nonce, publicShare, share))),
  );
  const message = await vdaf.unshardPreparationShares(
    null,
    prepared.map(({ preparationShare }) => preparationShare),
  );
  const aggregates = prepared.map(({ preparationState }) => {
    const next = vdaf.prepareNext(preparationState, message);
    if (!('outputShare' in next)) throw new Error('Prio3 did not finish its preparation in one round');
    return vdaf.aggregate(null, [next.outputShare]);
  });
  if (vdaf.unshard(null, aggregates, 1).join() !== vector.join()) throw new Error('the Prio3 sum is incorrect');
  const parts = [vdaf.encodePublicShare(publicShare), ...inputShares.map((share) => vdaf.encodeInputShare(share))];
  return { clientMs, uploadBytes: Buffer.concat(parts).length, aggregatorMs: preparationMs / inputShares.length };
}
