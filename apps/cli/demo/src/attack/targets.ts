/** Selects what the demo's malicious routers attack: the most successful model of each task. */
import { groupBy } from '@secagg/priors/internal';
import { type RewardObservation, signalKey } from '@secagg/schema';

export interface Target {
  readonly key: string;
  readonly task: string;
  readonly model: string;
  readonly requests: number;
  readonly successes: number;
}

const MAX_TARGETS = 10;

/** Returns the model with the highest success rate for each task, starting with the busiest of these pairs. */
export function chooseTargets(rows: readonly RewardObservation[]): Target[] {
  const pairs = [...groupBy(rows, ({ model, task }) => signalKey(model, task))].map(([key, own]): Target => {
    const [{ task, model }] = own;
    return { key, task, model, requests: own.length, successes: own.filter(({ success }) => success).length };
  });
  pairs.sort((a, b) => a.successes / a.requests - b.successes / b.requests);
  const bestByTask = new Map(pairs.map((pair) => [pair.task, pair]));
  return [...bestByTask.values()].sort((a, b) => b.requests - a.requests).slice(0, MAX_TARGETS);
}
