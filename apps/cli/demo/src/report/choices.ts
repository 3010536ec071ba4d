/** Compares the models that one gateway would choose alone and with the fleet's data against the truly best models. */
import { type Choices, type RouterNodeClient } from '@secagg/client';
import { joinKey, type RewardObservation } from '@secagg/schema';
import { countSuccesses } from '../attack/targets';
import { trueChances } from '../input/generate-traffic';
import { layOut } from './table';

type Choice = Choices['choices'][number];

const WAIT_MS = 10_000;
const MAX_WAITS = 3;

/** Returns a node's choices once its priors include the round, or undefined if that takes too long. */
export async function waitForChoices(client: RouterNodeClient, round: number): Promise<Choices['choices'] | undefined> {
  let etag: string | undefined;
  for (let waits = 0; waits < MAX_WAITS; waits++) {
    const found = await client.priors({ etag, waitMs: WAIT_MS }, { timeoutMs: 3 * WAIT_MS });
    if (found?.pack.rounds.some((each) => each.round === round)) return (await client.choices()).choices;
    etag = found?.etag ?? etag;
  }
  return undefined;
}

/**
 * Returns the success probability of each model–task pair. It is known exactly for generated traffic, and is the
 * overall success rate otherwise.
 */
export const computeTrueRates = (rows: readonly RewardObservation[], isGenerated: boolean) =>
  isGenerated
    ? trueChances
    : new Map(countSuccesses(rows).map(({ key, requests, successes }) => [key, successes / requests]));

export function formatChoices(
  router: string,
  choices: readonly Choice[],
  truth: ReadonlyMap<string, number>,
): string[] {
  const chance = (task: string, model: string): number => truth.get(joinKey(model, task)) ?? 0;
  const formatChoice = (task: string, choice: Choice['now']): string => {
    if (!choice) return 'no data';
    const { mean, standard_deviation: error } = choice.success;
    return `${choice.model} ${mean.toFixed(2)} ±${error.toFixed(2)} (${chance(task, choice.model).toFixed(2)})`;
  };
  const best = (task: string): string => {
    const all = [...truth].filter(([key]) => key.endsWith(`:${task}`)).sort(([, a], [, b]) => b - a);
    const [[key, value]] = all;
    return `${key.slice(0, -task.length - 1)} (${value.toFixed(2)})`;
  };
  return [
    `what ${router} chooses for each task: estimated success rate ± standard deviation (true value)`,
    ...layOut([
      ['task', 'with its own data', "with the fleet's data", 'best'],
      ...choices.map(({ task, alone, now }) => [task, formatChoice(task, alone), formatChoice(task, now), best(task)]),
    ]),
  ];
}
