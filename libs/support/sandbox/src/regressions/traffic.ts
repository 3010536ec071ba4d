/** Draws the rows that a simulated fleet contributes to one round. */
import { type Rows } from '@secagg/fixtures/noisy-round';
import { signalKey, splitSignalKey } from '@secagg/schema';
import { DEFAULT_ROUND_PLAN, DEFAULT_TASKS } from '@secagg/schema/internal/layout/round-defaults';
import { buildWatchKeys, parseWatchKeys } from '@secagg/schema/internal/signal/watch-keys';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { getWinChance, type SimulatedJudge } from '../compare/simulated-judge';
import { gaussianFrom, type Uniform } from '@secagg/test-support/random';
import { getMean, sum } from '../statistics';

export const DAILY_COMPARISONS = 50;
const DAILY_REQUESTS = 4000;
const SCORED_SHARE = 0.1;

/** Each gateway uses one of these judges. Like recorded judges, they decide about 55% to 75% of the comparisons. */
export const FLEET_JUDGES: readonly SimulatedJudge[] = [0.73, 0.8, 0.87].flatMap((right) =>
  [0, 0.12, 0.25].map((ties) => ({ right, wrong: 0.95 - right, ties, repeats: 0.5 })),
);

export interface Outcomes {
  readonly models: readonly string[];
  /** For each kind of prompt, `both[a][b]` is the chance that the models a and b are both correct. */
  readonly kinds: readonly { readonly share: number; readonly both: readonly (readonly number[])[] }[];
}

export interface Traffic {
  readonly keys: readonly string[];
  readonly intervalMs: number;
  /** The share of each kind of prompt in the average gateway's traffic. */
  readonly shares: readonly number[];
  /**
   * @param gateways the volume of traffic, in gateways, by judge and kind of prompt
   * @param loss the share of all prompts that the degraded model no longer answers correctly
   */
  draw(gateways: readonly (readonly number[])[], loss: number, random: Uniform): Rows;
}

export function tabulateOutcomes(
  models: readonly string[],
  prompts: readonly { readonly task: string; readonly correct: readonly number[] }[],
): Outcomes {
  const kinds = [...new Set(prompts.map(({ task }) => task))].map((kind) => {
    const rows = prompts.filter(({ task }) => task === kind);
    const getBoth = (a: number, b: number): number =>
      getMean(rows.map(({ correct }) => Math.min(correct[a], correct[b])));
    return { share: rows.length / prompts.length, both: models.map((_, a) => models.map((_, b) => getBoth(a, b))) };
  });
  return { models, kinds };
}

export const getAccuracy = ({ kinds }: Outcomes, model: number): number =>
  sum(kinds.map(({ share, both }) => share * both[model][model]));

/** Returns the share of its correct answers that a model retains. */
const getRetained = (outcomes: Outcomes, model: number, loss: number): number =>
  loss === 0 ? 1 : Math.max(0, 1 - loss / getAccuracy(outcomes, model));

/** Draws a Poisson count, with the normal approximation for large means. */
export function drawCount(mean: number, random: Uniform): number {
  if (mean > 50) return Math.round(mean + Math.sqrt(mean) * gaussianFrom(random)());
  const limit = Math.exp(-mean);
  let count = 0;
  for (let product = random(); product > limit; product *= random()) count++;
  return count;
}

/** Comparisons of the watched models in daily rounds. The first watched model is the one that degrades. */
export function createComparisons(outcomes: Outcomes, watched: readonly string[]): Traffic {
  const keys = buildWatchKeys(watched);
  const { pairs } = parseWatchKeys(keys);
  const draw: Traffic['draw'] = (gateways, loss, random) =>
    pairs.flatMap(({ key, first, second }) => {
      const [a, b] = [first, second].map((model) => outcomes.models.indexOf(model));
      const [retainedA, retainedB] = [a, b].map((i) =>
        getRetained(outcomes, i, outcomes.models[i] === watched[0] ? loss : 0),
      );
      let wins = 0;
      let losses = 0;
      let all = 0;
      for (const [j, judge] of FLEET_JUDGES.entries())
        for (const [k, { both }] of outcomes.kinds.entries()) {
          const shared = both[a][b] * retainedA * retainedB;
          const onlyA = both[a][a] * retainedA - shared;
          const onlyB = both[b][b] * retainedB - shared;
          const comparisons = (gateways[j][k] * DAILY_COMPARISONS) / pairs.length;
          wins += comparisons * getWinChance(judge, onlyA, onlyB);
          losses += comparisons * getWinChance(judge, onlyB, onlyA);
          all += comparisons;
        }
      const row = { ...splitSignalKey(key), success: true, latency_s: 0 };
      return [losses, all - wins - losses, wins].map(
        (mean, i) => [{ ...row, quality: i / 2 }, drawCount(mean, random)] as const,
      );
    });
  return { keys, intervalMs: DAY_MS, shares: outcomes.kinds.map(({ share }) => share), draw };
}

/**
 * Ordinary requests, spread evenly over all models, by default in daily rounds. A request succeeds if its answer
 * is correct. The seven tasks reuse the kinds of prompt, and each model's latency varies by 10% from round to round.
 */
export function createSignals(
  { models, kinds: original }: Outcomes,
  degraded: string,
  intervalMs: number = DEFAULT_ROUND_PLAN.intervalMs,
): Traffic {
  const kinds = DEFAULT_TASKS.map((_, k) => ({ ...original[k % original.length], share: 1 / DEFAULT_TASKS.length }));
  const perModel = (DAILY_REQUESTS * intervalMs) / DAY_MS / models.length;
  const draw: Traffic['draw'] = (gateways, loss, random) => {
    const requests = kinds.map((_, k) => perModel * sum(gateways.map((byKind) => byKind[k])));
    const rows: Rows[number][] = [];
    for (const [m, model] of models.entries()) {
      const retained = getRetained({ models, kinds }, m, model === degraded ? loss : 0);
      const slowdown = Math.exp(0.1 * gaussianFrom(random)());
      for (const [k, task] of DEFAULT_TASKS.entries())
        for (const success of [true, false]) {
          const rate = retained * kinds[k].both[m][m];
          const mean = requests[k] * (success ? rate : 1 - rate);
          const latency_s = (2 + k) * slowdown;
          rows.push(
            [{ model, task, success, latency_s }, drawCount(mean * (1 - SCORED_SHARE), random)],
            [{ model, task, success, latency_s, quality: Number(success) }, drawCount(mean * SCORED_SHARE, random)],
          );
        }
    }
    return rows;
  };
  const keys = models.flatMap((model) => DEFAULT_TASKS.map((task) => signalKey(model, task)));
  return { keys, intervalMs, shares: kinds.map(({ share }) => share), draw };
}
