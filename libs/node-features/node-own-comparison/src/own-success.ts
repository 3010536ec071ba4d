/**
 * Computes the gateway's success rate for every row of the page's table, in one pass over the rounds. Calling
 * `compareWithOthers` for each row would decrypt every round once per model, on the thread that serves the send slot.
 */
import { splitSignalKey } from '@secagg/schema';
import { type PoolableRound } from '@secagg/schema/internal/layout/pool-rounds';
import { type OwnSuccess } from '@secagg/schema/internal/own-values';
import { decodeModel, listOwnPairs } from './own-pairs';

/**
 * @param rounds compatible rounds, latest first
 * @param readPart returns the gateway's vector, or undefined if the round's sums have none
 */
export function computeOwnSuccess<Round extends PoolableRound>(
  rounds: readonly Round[],
  readPart: (round: Round) => Float64Array | undefined,
): OwnSuccess {
  const totalsByModel = new Map<string, Float64Array>();
  const totalsByKey = new Map<string, Float64Array>();
  for (const round of rounds) {
    for (const { key, model, own } of listOwnPairs(round, readPart(round))) {
      addPart(totalsByModel, model, own);
      addPart(totalsByKey, key, own);
    }
  }
  const decode = (model: string, totals: Float64Array): OwnSuccess['models'] => {
    const profile = decodeModel(model, rounds[0], totals, 0);
    const success = profile?.estimates?.success_rate;
    return success ? [{ model, requests: profile.total_samples, success_rate: success.value }] : [];
  };
  return {
    models: [...totalsByModel].flatMap(([model, totals]) => decode(model, totals)),
    pairs: [...totalsByKey].flatMap(([key, totals]) => {
      const { model, task } = splitSignalKey(key);
      return decode(model, totals).map((entry) => ({ ...entry, task }));
    }),
  };
}

function addPart(totalsByName: Map<string, Float64Array>, name: string, part: Float64Array): void {
  const totals = totalsByName.get(name) ?? new Float64Array(part.length);
  for (let f = 0; f < part.length; f++) totals[f] += part[f];
  totalsByName.set(name, totals);
}
