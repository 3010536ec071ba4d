/** Selects what the demo's malicious routers attack: the most successful model of each task. */
import { type RewardObservation, signalKey } from '@secagg/schema';

export interface Target {
  readonly key: string;
  readonly task: string;
  readonly model: string;
  readonly requests: number;
  readonly successes: number;
}

const MAX_TARGETS = 10;

/** Counts the requests and successes of each model–task pair. */
function countByPair(rows: readonly RewardObservation[]): Target[] {
  const pairs = new Map<string, Target>();
  for (const { model, task, success } of rows) {
    const key = signalKey(model, task);
    const pair = pairs.get(key) ?? { key, task, model, requests: 0, successes: 0 };
    pairs.set(key, { ...pair, requests: pair.requests + 1, successes: pair.successes + (success ? 1 : 0) });
  }
  return [...pairs.values()];
}

/** Returns the model with the highest success rate for each task, starting with the busiest of these pairs. */
export function chooseTargets(rows: readonly RewardObservation[]): Target[] {
  const pairs = countByPair(rows);
  pairs.sort((a, b) => a.successes / a.requests - b.successes / b.requests);
  const bestByTask = new Map(pairs.map((pair) => [pair.task, pair]));
  return [...bestByTask.values()].sort((a, b) => b.requests - a.requests).slice(0, MAX_TARGETS);
}
