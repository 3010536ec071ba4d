/**
 * Simulates a fleet of routers that choose a model for each request over several rounds. Outcomes come from the input
 * file, and each choice is compared with the best possible one.
 */
import { type RewardObservation } from '@secagg/schema';
import { uniform } from '@secagg/sandbox/random';
import { type Draw, type Outcomes } from './read-outcomes';

export interface PlayOptions {
  readonly routers: number;
  readonly rounds: number;
  /** Requests per router per round. */
  readonly requests: number;
  /** The value of a successful request, which routers weigh against its cost. */
  readonly successWorthUsd: number;
}

/** With `newModel`, the best model in the file becomes available only halfway through the rounds. */
export type Timeline = 'steady' | 'newModel';

/** One router in this many joins halfway through, with no history of its own. */
const ONE_IN_LATE = 10;
/** Number of rounds after joining over which a late router's regret is measured. */
export const COLD_ROUNDS = 1;

export const lateRouters = ({ routers }: PlayOptions): number => Math.max(1, Math.round(routers / ONE_IN_LATE));
export const halfTime = ({ rounds }: PlayOptions): number => Math.floor(rounds / 2);

export interface Request extends Draw {
  /** Uniform in [0, 1). A model succeeds if its score exceeds this value. */
  readonly luck: number;
  /** Seed for the router's random choices. */
  readonly dice: number;
}

export interface Trial {
  readonly outcomes: Outcomes;
  readonly options: PlayOptions;
  /**
   * Requests by round, router and arrival order. They are identical for every policy. The list is undefined for a
   * router that has not joined yet.
   */
  readonly requests: readonly (readonly (readonly Request[] | undefined)[])[];
}

export function createTrial(outcomes: Outcomes, options: PlayOptions, seed: number): Trial {
  const next = uniform(seed);
  const joined = options.routers - lateRouters(options);
  return {
    outcomes,
    options,
    requests: Array.from({ length: options.rounds }, (_, round) =>
      Array.from({ length: options.routers }, (__, router) => {
        const requests = Array.from({ length: options.requests }, () => ({
          ...outcomes.draw(next),
          luck: next(),
          dice: Math.floor(next() * 2 ** 32),
        }));
        return router < joined || round >= halfTime(options) ? requests : undefined;
      }),
    ),
  };
}

export interface Policy {
  /**
   * @param models the indices of the available models
   * @param worth computes a model's value for this task, in successes, as its success probability minus its cost
   */
  choose(router: number, request: Request, models: readonly number[], worth: Worth): number;
  /** Called with the outcome immediately after each request. */
  seen?(router: number, observation: RewardObservation): void;
  /** Called after each round with every router's observations, or undefined for an absent router. */
  roundOver?(observations: readonly (readonly RewardObservation[] | undefined)[]): void;
}

export type Worth = (model: number, success: number) => number;

/** Averages per request. */
export interface Figures {
  /** The gap in value between the best available model and the chosen one, in successes. */
  readonly regret: number;
  readonly success: number;
  readonly costUsd: number;
}

export interface PolicyResult {
  readonly all: Figures;
  /** Results for routers that join late, during their first rounds. */
  readonly late: Figures;
  /** Results for all routers during the second half of the rounds. */
  readonly secondHalf: Figures;
}

export function runPolicy(world: Trial, policy: Policy, timeline: Timeline = 'steady'): PolicyResult {
  const { outcomes, options, requests } = world;
  const half = halfTime(options);
  const all = outcomes.models.map((_, model) => model);
  const newcomer = bestOverall(world);
  const early = all.filter((model) => timeline === 'steady' || model !== newcomer);
  const joined = options.routers - lateRouters(options);
  const totals = { all: new Total(), late: new Total(), secondHalf: new Total() };
  requests.forEach((byRouter, round) => {
    const models = round < half ? early : all;
    const seen = byRouter.map((list, router) =>
      list?.map((request) => {
        const worth: Worth = (model, success) => success - getCost(world, model, request.task);
        const model = policy.choose(router, request, models, worth);
        const worths = models.map((candidate) => worth(candidate, outcomes.truth[candidate][request.task].score));
        const regret = Math.max(...worths) - worth(model, outcomes.truth[model][request.task].score);
        const observation = createObservation(outcomes, request, model);
        const figures = { regret, success: Number(observation.success), costUsd: observation.cost_usd as number };
        totals.all.add(figures);
        if (round >= half) totals.secondHalf.add(figures);
        if (router >= joined && round < half + COLD_ROUNDS) totals.late.add(figures);
        policy.seen?.(router, observation);
        return observation;
      }),
    );
    policy.roundOver?.(seen);
  });
  return { all: totals.all.mean(), late: totals.late.mean(), secondHalf: totals.secondHalf.mean() };
}

/** Returns the cost of a request, in successes. Routers know this cost from the price list. */
const getCost = ({ outcomes, options }: Trial, model: number, task: number): number =>
  outcomes.truth[model][task].costUsd / options.successWorthUsd;

/** Returns the model with the highest value if a single model serves every request. */
export function bestOverall({ outcomes, options }: Pick<Trial, 'outcomes' | 'options'>): number {
  const worths = outcomes.overall.map(({ score, costUsd }) => score - costUsd / options.successWorthUsd);
  return worths.indexOf(Math.max(...worths));
}

function createObservation({ models, tasks }: Outcomes, request: Request, model: number): RewardObservation {
  const { score, costUsd, tokens, latencyS } = request.outcomes[model];
  return {
    model: models[model],
    task: tasks[request.task],
    success: request.luck < score,
    latency_s: latencyS,
    cost_usd: costUsd,
    tokens,
  };
}

class Total {
  private count = 0;
  private readonly sums = { regret: 0, success: 0, costUsd: 0 };

  add(figures: Figures): void {
    this.count++;
    for (const name of ['regret', 'success', 'costUsd'] as const) this.sums[name] += figures[name];
  }

  mean(): Figures {
    const { regret, success, costUsd } = this.sums;
    return { regret: regret / this.count, success: success / this.count, costUsd: costUsd / this.count };
  }
}
