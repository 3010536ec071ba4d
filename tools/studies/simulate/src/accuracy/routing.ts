/** Checks, for each task, whether a signal selects the same model as the true values would. */
import { groupBy } from '@secagg/priors/internal/helpers';
import { getMean } from '@secagg/sandbox/statistics';
import { type FederatedRewardSignal, splitSignalKey } from '@secagg/schema';

export type Signals = FederatedRewardSignal['reward_signals'];

/** Success rate by model. */
type Rates = ReadonlyMap<string, number>;

/** The `cheap_enough` rule accepts a cheaper model whose success rate is at most this far below the best. */
const MARGIN = 0.1;

export const RULES = ['better', 'cheap_enough'] as const;
/**
 * `better` selects the highest success rate. `cheap_enough` selects the cheapest model within `MARGIN` of that rate.
 */
export type Rule = (typeof RULES)[number];

export const mapRules = <T>(compute: (rule: Rule) => T) => ({
  better: compute('better'),
  cheap_enough: compute('cheap_enough'),
});

interface Choices {
  readonly tasks: number;
  /** Number of tasks for which the signal has a success rate for every model. */
  readonly decided: number;
  /** Number of tasks for which the signal and the true values select the same model. */
  readonly right: number;
}

export class RoutingJudge {
  private readonly truth: ReadonlyMap<string, Rates>;
  /** Models sorted by price, cheapest first. The true mean cost serves as the price. */
  private readonly models: readonly string[];

  constructor(truth: Signals) {
    this.truth = byTask(truth);
    const byModel = groupBy(Object.keys(truth), (key) => splitSignalKey(key).model);
    const price = (model: string) => getMean((byModel.get(model) ?? []).map((key) => truth[key].cost_efficiency ?? 0));
    this.models = [...byModel.keys()].sort((a, b) => price(a) - price(b));
  }

  judge(rule: Rule, signal: Signals): Choices {
    const reported = byTask(signal);
    const tasks = [...this.truth.keys()];
    const decided = tasks.filter((task) => this.models.every((model) => reported.get(task)?.has(model)));
    const right = decided.filter(
      (task) => this.choose(rule, reported.get(task)) === this.choose(rule, this.truth.get(task)),
    );
    return { tasks: tasks.length, decided: decided.length, right: right.length };
  }

  /** Returns the most tasks that always using one model gets right. This baseline needs no signal. */
  bestConstant(rule: Rule): number {
    const choices = [...this.truth.values()].map((rates) => this.choose(rule, rates));
    return Math.max(...this.models.map((model) => choices.filter((choice) => choice === model).length));
  }

  private choose(rule: Rule, rates: Rates = new Map()): string | undefined {
    const best = Math.max(...rates.values());
    const minRate = rule === 'better' ? best : best - MARGIN;
    return this.models.find((model) => (rates.get(model) ?? -Infinity) >= minRate);
  }
}

function byTask(signals: Signals): Map<string, Map<string, number>> {
  const tasks = new Map<string, Map<string, number>>();
  for (const [key, entry] of Object.entries(signals)) {
    const { model, task } = splitSignalKey(key);
    const rates = tasks.get(task) ?? new Map<string, number>();
    tasks.set(task, rates.set(model, entry.success_rate));
  }
  return tasks;
}
