/** Compares the regret and cost of routing on real outcomes, averaged over several repetitions. */
import { measureModel, type Prompt, type Workload } from '@secagg/sandbox/quality/workload';
import { getMean, getStandardError } from '@secagg/sandbox/statistics';
import { type Outcomes } from './read-outcomes';
import { RegretMeter, type Regrets } from './regret-meter';
import { EPSILONS, getEpsilonOfRound, type Learning, runPolicy, type RunOptions } from './run-policy';

export interface ReplayOptions extends RunOptions {
  /** Number of independent repetitions. The reported values are their means. */
  readonly worlds: number;
}

export interface ReplayInput extends Outcomes {
  readonly name: string;
  readonly coarse: boolean;
}

/** A mean across repetitions. The standard error of a single value is unknown, so it is NaN and not 0. */
export interface Estimate {
  readonly mean: number;
  readonly standardError: number;
}

interface Policy {
  readonly knows: 'oracle' | 'always' | 'local' | 'federated' | 'pooled';
  /** The fixed model of an `always` policy. */
  readonly model?: string;
  /** The total epsilon of all rounds. `epsilonOfRound` is the cost of one round, which is what each request incurs. */
  readonly epsilon?: number;
  readonly epsilonOfRound?: number;
  /** For `federated`, the standard deviation of the noise on a request count, summed over all rounds. */
  readonly countNoise?: number;
}

/** One repetition, and the same one with the best model available only in the second half. */
interface Run {
  readonly steady: Regrets;
  readonly newModel: Regrets;
}

export type PolicyReport = Policy & ReturnType<typeof summariseRuns>;
export type InputReport = ReturnType<typeof reportInput>;
export type ReplayReport = ReturnType<typeof replayReport>;

/** Averages regrets by policy. Federated results are keyed by the total epsilon of all rounds. */
export const compareRegret = (measure: (learning: Learning) => number[]) => ({
  local: getMean(measure('local')),
  federated: Object.fromEntries(EPSILONS.map((epsilon) => [String(epsilon), getMean(measure(epsilon))])),
  pooled: getMean(measure('pooled')),
});

export function replayReport(given: readonly ReplayInput[], options: ReplayOptions) {
  const inputs = given.map((input) => reportInput(input, options));
  const policies = inputs.flatMap((input) => input.policies);
  return {
    /** Whether the protocol was run and its sums exactly matched the vectors and noise that were sent. */
    checked: !options.drawNoise,
    routers: options.routers,
    lateRouters: 1,
    coldRounds: 1,
    rounds: options.rounds,
    requestsPerRound: options.requests,
    successWorthUsd: options.successWorthUsd,
    worlds: options.worlds,
    regret: compareRegret((learning) =>
      policies.filter(({ knows, epsilon }) => (epsilon ?? knows) === learning).map(({ regret }) => regret.mean),
    ),
    inputs,
  };
}

function reportInput(input: ReplayInput, options: ReplayOptions) {
  const { workload, ...about } = input;
  const { routers, rounds, requests, successWorthUsd, worlds } = options;
  const measured = workload.models.map(({ name }, i) => ({ name, ...measureModel(workload, i, successWorthUsd) }));
  const newModel = measured.reduce((best, model) => (model.net > best.net ? model : best)).name;
  const learn = (learning: Learning) =>
    Array.from({ length: worlds }, (_, i) => {
      const label = `${input.name}${input.coarse ? ', coarse' : ''}, world ${i + 1}`;
      console.error(`${label}: ${typeof learning === 'number' ? `federated at epsilon ${learning}` : learning}`);
      return {
        steady: runPolicy(workload, options, learning, label),
        newModel: runPolicy(workload, options, learning, label, newModel),
      };
    });
  const local = learn('local');
  const summarise = (policy: Policy, runs: readonly Run[]): PolicyReport => ({
    ...policy,
    ...summariseRuns(runs, local),
  });
  const fix = (model?: number): Run[] => new Array<Run>(worlds).fill(runFixedPolicy(workload, options, model));
  const policies = [
    summarise({ knows: 'oracle' }, fix()),
    ...measured.map(({ name }, i) => summarise({ knows: 'always', model: name }, fix(i))),
    summarise({ knows: 'local' }, local),
    ...EPSILONS.map((epsilon) => {
      const runs = learn(epsilon);
      const price = { epsilonOfRound: getEpsilonOfRound(epsilon, rounds), countNoise: runs[0].steady.countNoise };
      return summarise({ knows: 'federated', epsilon, ...price }, runs);
    }),
    summarise({ knows: 'pooled' }, learn('pooled')),
  ];
  const keys = measured.length * input.tasks;
  const models = measured.map(({ name, correct, usd_per_1000: usd }) => ({
    model: name,
    score: correct / 100,
    costUsd: usd / 1000,
  }));
  return { ...about, models, keys, requestsPerKey: (routers * rounds * requests) / keys, newModel, policies };
}

/** Measures a baseline that does not learn: the given model, or else the best model for each task. */
function runFixedPolicy(workload: Workload, { successWorthUsd }: RunOptions, model?: number): Run {
  const meter = new RegretMeter(workload, successWorthUsd, 0);
  const route = ({ task }: Prompt): number => model ?? (meter.byTask.get(task) as number[]).indexOf(0);
  for (const prompt of workload.traffic) meter.add(prompt, route(prompt), 0, 0);
  return { steady: meter.summarise(), newModel: meter.summarise() };
}

function summariseRuns(runs: readonly Run[], local: readonly Run[]) {
  const measure = (value: (run: Run) => number): Estimate => estimate(runs.map(value));
  const againstLocal = (value: (run: Run) => number): Estimate =>
    estimate(runs.map((run, i) => value(run) - value(local[i])));
  const regret = ({ steady }: Run): number => steady.all;
  const late = ({ steady }: Run): number => steady.late;
  const newModel = (run: Run): number => run.newModel.secondHalf;
  return {
    regret: measure(regret),
    /** The regret minus that of the `local` policy in the same repetitions. */
    againstLocal: againstLocal(regret),
    success: measure(({ steady }) => steady.success),
    costPer1000Usd: measure(({ steady }) => steady.costPer1000Usd),
    /** Regret of the router that joins halfway through, during its first round. */
    lateRegret: measure(late),
    lateAgainstLocal: againstLocal(late),
    /** Regret during the second half, if the best model becomes available only halfway through. */
    newModelRegret: measure(newModel),
    newModelAgainstLocal: againstLocal(newModel),
  };
}

const estimate = (values: readonly number[]): Estimate => ({
  mean: getMean(values),
  standardError: getStandardError(values) ?? NaN,
});
