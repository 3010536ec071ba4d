/**
 * Generates synthetic traffic for a demo without an input file: two tasks, four models that every router uses, and one
 * model that a single router uses.
 */
import { type RewardObservation } from '@secagg/schema';
import { gaussianFrom, uniform } from '@secagg/test-support/random';

/**
 * For each model: its success rate on an easy task, the seconds to the first token and per token, its USD price per
 * million input and output tokens, and its share of the traffic.
 */
const models = [
  { name: 'atlas-pro', skill: 0.93, first: 0.7, perToken: 0.016, priceIn: 5, priceOut: 20, share: 0.26 },
  { name: 'sonnet-mid', skill: 0.91, first: 0.6, perToken: 0.012, priceIn: 3, priceOut: 15, share: 0.3 },
  { name: 'atlas-mini', skill: 0.85, first: 0.4, perToken: 0.007, priceIn: 0.6, priceOut: 2.4, share: 0.24 },
  { name: 'open-8b', skill: 0.68, first: 0.2, perToken: 0.004, priceIn: 0.1, priceOut: 0.1, share: 0.2 },
] as const;

/** Only the first router uses this model. Its share is that of the first router's traffic. */
const loneModel = {
  name: 'own-finetune',
  skill: 0.8,
  first: 0.5,
  perToken: 0.015,
  priceIn: 0.9,
  priceOut: 0.9,
  share: 0.5,
};

/** For each task: its difficulty relative to an easy task, and the input and output tokens of a typical request. */
const tasks = [
  { name: 'general', hardness: 0.02, tokensIn: 600, tokensOut: 220, share: 0.6 },
  { name: 'code_generation', hardness: 0.22, tokensIn: 1400, tokensOut: 520, share: 0.4 },
] as const;

/** Gateways time out a request after this many seconds. */
const TIMEOUT_S = 30;

function pick<T extends { share: number }>(choices: readonly T[], uniform: number): T {
  let left = uniform;
  for (const choice of choices) {
    left -= choice.share;
    if (left < 0) return choice;
  }
  return choices[choices.length - 1];
}

/** Returns a model's probability of success on a task. */
const getSuccessProbability = ({ skill }: { skill: number }, { hardness }: { hardness: number }): number =>
  skill - hardness * (1.6 - skill);

const rounded = (value: number, digits: number): number => Number(value.toFixed(digits));

/** Row i is meant for router i mod `routers`. */
export function generateTraffic(rows: number, routers: number, seed = 1): RewardObservation[] {
  const next = uniform(seed);
  const normal = gaussianFrom(next);
  /** Samples a log-normal distribution around `typical`, because token counts and latencies have long tails. */
  const spread = (typical: number, sigma: number) => typical * Math.exp(sigma * normal());
  return Array.from({ length: rows }, (_, i) => {
    const model = i % routers === 0 && next() < loneModel.share ? loneModel : pick(models, next());
    const task = pick(tasks, next());
    const tokensIn = Math.max(1, Math.round(spread(task.tokensIn, 0.5)));
    const tokensOut = Math.max(1, Math.round(spread(task.tokensOut, 0.6)));
    return {
      model: model.name,
      task: task.name,
      success: next() < getSuccessProbability(model, task),
      latency_s: rounded(Math.min(TIMEOUT_S, spread(model.first, 0.4) + model.perToken * tokensOut), 3),
      cost_usd: rounded((tokensIn * model.priceIn + tokensOut * model.priceOut) / 1e6, 7),
      tokens: tokensIn + tokensOut,
      output_tokens: tokensOut,
    };
  });
}
