/** Compares routing policies on synthetic outcomes, with six models and routers that mostly see their own tasks. */
import { uniform } from '@secagg/sandbox/random';
import { runPolicy, type Policy, type Request, type Trial } from '../replay/play';
import { federated, local, pooled } from '../replay/policies';
import { type Outcome } from '../replay/read-outcomes';
import { EPSILONS, type Regret } from '../replay/report';

export interface RoutingOptions {
  readonly routers: number;
  readonly rounds: number;
  /** Requests per router per round. */
  readonly requestsPerRouter: number;
  /** Seeds the keys and noise. Defaults to the operating system's generator. */
  readonly seed?: string;
  /** Number of independent trials, each with new models and requests. Regrets are averaged across trials. */
  readonly worlds: number;
}

export interface RoutingReport {
  /** The sums of all federated rounds exactly matched the vectors and noise that were sent. */
  readonly checked: true;
  readonly regret: Regret;
  readonly routers: number;
  readonly rounds: number;
  /** Number of requests per trial. */
  readonly requests: number;
  readonly keys: number;
  readonly worlds: number;
}

const MODELS = 6;
const TASKS = 8;
/** Most of a router's traffic goes to two tasks of its own, and the rest is spread over all tasks. */
const OWN_TASKS = 2;
const OWN_SHARE = 0.7;

export function routingReport(options: RoutingOptions): RoutingReport {
  const { routers, rounds, requestsPerRouter, seed, worlds: count } = options;
  const worlds = Array.from({ length: count }, (_, i) => createSyntheticTrial(i + 1, options));
  const mean = (policy: (world: Trial, name: string) => Policy): number =>
    worlds.reduce((sum, world, i) => sum + runPolicy(world, policy(world, `world ${i + 1}`)).all.regret, 0) / count;
  const ofRounds = (epsilon: number): number =>
    mean((world, name) => federated(world, epsilon, seed === undefined ? undefined : `${seed} ${name} ${epsilon}`));
  return {
    checked: true,
    regret: {
      local: mean(local),
      federated: Object.fromEntries(EPSILONS.map((epsilon) => [String(epsilon), ofRounds(epsilon)])),
      pooled: mean(pooled),
    },
    routers,
    rounds,
    requests: routers * rounds * requestsPerRouter,
    keys: MODELS * TASKS,
    worlds: count,
  };
}

export function createSyntheticTrial(
  seed: number,
  { routers, rounds, requestsPerRouter: requests }: RoutingOptions,
): Trial {
  const next = uniform(seed);
  const below = (n: number): number => Math.floor(n * next());
  const truth = Array.from({ length: MODELS }, () => {
    const general = 0.55 + 0.25 * next();
    return Array.from({ length: TASKS }, (): Outcome => {
      const score = Math.min(0.97, Math.max(0.3, general + 0.4 * (next() - 0.5)));
      return { score, costUsd: 0, tokens: 1, latencyS: 1 };
    });
  });
  const own = Array.from({ length: routers }, () => Array.from({ length: OWN_TASKS }, () => below(TASKS)));
  const draw = (task: number) => ({ task, outcomes: truth.map((byTask) => byTask[task]) });
  const request = (router: number): Request => ({
    ...draw(next() < OWN_SHARE ? own[router][below(OWN_TASKS)] : below(TASKS)),
    luck: next(),
    dice: below(2 ** 32),
  });
  return {
    outcomes: {
      models: truth.map((_, model) => `model-${model}`),
      tasks: Array.from({ length: TASKS }, (_, task) => `task-${task}`),
      paired: true,
      rows: MODELS * TASKS,
      truth,
      overall: truth.map((byTask) => ({
        score: byTask.reduce((sum, { score }) => sum + score, 0) / TASKS,
        costUsd: 0,
      })),
      draw: () => draw(below(TASKS)),
    },
    options: { routers, rounds, requests, successWorthUsd: 1 },
    requests: Array.from({ length: rounds }, () =>
      Array.from({ length: routers }, (_, router) => Array.from({ length: requests }, () => request(router))),
    ),
  };
}
