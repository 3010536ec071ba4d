/** Compares the regret and cost of routing policies on real outcomes, averaged over several trials. */
import { rhoToEpsilon } from '@secagg/dp-noise';
import { hashSeed } from '@secagg/sandbox/random';
import { always, federated, local, oracle, pooled, getRhoPerRound } from './policies';
import {
  bestOverall,
  COLD_ROUNDS,
  halfTime,
  lateRouters,
  createTrial,
  runPolicy,
  type PolicyResult,
  type PlayOptions,
  type Policy,
  type Trial,
} from './play';
import { type Outcomes } from './read-outcomes';
import { DELTA_INVERSE } from '../checked-fleet';

export const EPSILONS = [0.5, 1, 2, 4, 8] as const;

export interface ReplayOptions extends PlayOptions {
  /** Number of independent trials. The reported values are means across trials. */
  readonly worlds: number;
  /**
   * Seeds the trials, keys and noise. Without a seed, the trials are fixed and keys and noise come from the operating
   * system's generator.
   */
  readonly seed?: string;
  /** Samples the noise instead of running the protocol, which is much slower. */
  readonly drawNoise: boolean;
}

/** A mean across trials, with its standard error. */
export interface Estimate {
  readonly mean: number;
  readonly standardError: number;
}

export interface PolicyReport {
  readonly knows: 'oracle' | 'always' | 'local' | 'federated' | 'pooled';
  /** The fixed model of an `always` policy. */
  readonly model?: string;
  /** The total epsilon of all rounds. `epsilonOfRound` is the cost of one round, which is what each request incurs. */
  readonly epsilon?: number;
  readonly epsilonOfRound?: number;
  /** For `federated`, the standard deviation of the noise on a request count, summed over all rounds. */
  readonly countNoise?: number;
  /** All regrets are measured in successes per request. */
  readonly regret: Estimate;
  /** The regret minus that of the `local` policy in the same trials. */
  readonly againstLocal: Estimate;
  readonly success: Estimate;
  readonly costPer1000Usd: Estimate;
  /** Regret of the routers that join halfway through, during their first rounds. */
  readonly lateRegret: Estimate;
  readonly lateAgainstLocal: Estimate;
  /** Regret during the second half, if the best model becomes available only halfway through. */
  readonly newModelRegret: Estimate;
  readonly newModelAgainstLocal: Estimate;
}

export interface InputReport {
  readonly name: string;
  readonly coarse: boolean;
  readonly paired: boolean;
  readonly rows: number;
  readonly models: readonly { readonly model: string; readonly score: number; readonly costUsd: number }[];
  readonly tasks: number;
  readonly keys: number;
  readonly requestsPerKey: number;
  readonly newModel: string;
  readonly policies: readonly PolicyReport[];
}

/** Regret by policy. Federated results are keyed by the total epsilon of all rounds. */
export interface Regret {
  readonly local: number;
  readonly federated: Readonly<Record<string, number>>;
  readonly pooled: number;
}

export interface ReplayReport {
  /** Whether the protocol was run and its sums exactly matched the vectors and noise that were sent. */
  readonly checked: boolean;
  readonly routers: number;
  readonly lateRouters: number;
  readonly coldRounds: number;
  readonly rounds: number;
  readonly requestsPerRound: number;
  readonly successWorthUsd: number;
  readonly worlds: number;
  /** Averaged over all inputs. */
  readonly regret: Regret;
  readonly inputs: readonly InputReport[];
}

export interface ReplayInput {
  readonly name: string;
  readonly coarse: boolean;
  readonly outcomes: Outcomes;
}

interface Candidate extends Pick<PolicyReport, 'knows' | 'model' | 'epsilon' | 'epsilonOfRound'> {
  readonly policy: (world: Trial, seed: string | undefined) => Policy & { readonly countNoise?: () => number };
}

export function replayReport(
  inputs: readonly ReplayInput[],
  options: ReplayOptions,
  progress: (what: string) => void = () => undefined,
): ReplayReport {
  const reports = inputs.map((input) => inputReport(input, options, progress));
  return {
    checked: !options.drawNoise,
    routers: options.routers,
    lateRouters: lateRouters(options),
    coldRounds: Math.min(COLD_ROUNDS, options.rounds - halfTime(options)),
    rounds: options.rounds,
    requestsPerRound: options.requests,
    successWorthUsd: options.successWorthUsd,
    worlds: options.worlds,
    regret: averageRegret(reports),
    inputs: reports,
  };
}

function averageRegret(inputs: readonly InputReport[]): Regret {
  const mean = (knows: PolicyReport['knows'], epsilon?: number): number =>
    inputs
      .flatMap(({ policies }) => policies.filter((policy) => policy.knows === knows && policy.epsilon === epsilon))
      .reduce((sum, { regret }) => sum + regret.mean / inputs.length, 0);
  return {
    local: mean('local'),
    federated: Object.fromEntries(EPSILONS.map((epsilon) => [String(epsilon), mean('federated', epsilon)])),
    pooled: mean('pooled'),
  };
}

function inputReport(
  { name, coarse, outcomes }: ReplayInput,
  options: ReplayOptions,
  progress: (what: string) => void,
): InputReport {
  const seedFor = (world: number, what: string) =>
    options.seed === undefined ? undefined : `${options.seed} ${name} ${coarse} ${world} ${what}`;
  const worlds = Array.from({ length: options.worlds }, (_, i) =>
    createTrial(outcomes, options, hashSeed(`${options.seed ?? ''} ${name} ${i}`)),
  );
  const run = ({ knows, policy, epsilon }: Candidate): Run[] =>
    worlds.map((world, i) => {
      progress(
        `${name}${coarse ? ', coarse' : ''}: ${knows}${epsilon === undefined ? '' : ` at epsilon ${epsilon}`}, world ${i + 1}`,
      );
      const steady = policy(world, seedFor(i, `steady ${epsilon}`));
      return {
        steady: runPolicy(world, steady),
        newModel: runPolicy(world, policy(world, seedFor(i, `new ${epsilon}`)), 'newModel'),
        countNoise: steady.countNoise?.(),
      };
    });
  const candidates = listCandidates(outcomes, options);
  const runs = candidates.map(run);
  const ofLocal = runs[candidates.findIndex(({ knows }) => knows === 'local')];
  const keys = outcomes.models.length * outcomes.tasks.length;
  const { models, tasks, overall, paired, rows } = outcomes;
  const shown = bestOverall({ outcomes, options });
  return {
    name,
    coarse,
    paired,
    rows,
    models: models.map((model, i) => ({ model, ...overall[i] })),
    tasks: tasks.length,
    keys,
    requestsPerKey: (options.routers * options.rounds * options.requests) / keys,
    newModel: models[shown],
    policies: candidates.map(({ policy: _, ...about }, i) => ({ ...about, ...summariseRuns(runs[i], ofLocal) })),
  };
}

function listCandidates({ models }: Outcomes, { rounds, drawNoise }: ReplayOptions): Candidate[] {
  return [
    { knows: 'oracle', policy: oracle },
    ...models.map((model, i): Candidate => ({ knows: 'always', model, policy: () => always(i) })),
    { knows: 'local', policy: local },
    ...EPSILONS.map((epsilon): Candidate => ({
      knows: 'federated',
      epsilon,
      epsilonOfRound: rhoToEpsilon(getRhoPerRound(epsilon, rounds), 1 / DELTA_INVERSE),
      policy: (world, seed) => federated(world, epsilon, seed, drawNoise),
    })),
    { knows: 'pooled', policy: pooled },
  ];
}

interface Run {
  readonly steady: PolicyResult;
  readonly newModel: PolicyResult;
  readonly countNoise?: number;
}

function summariseRuns(runs: readonly Run[], ofLocal: readonly Run[]): Omit<PolicyReport, 'knows'> {
  const estimateValue = (value: (run: Run) => number): Estimate => estimate(runs.map(value));
  const against = (value: (run: Run) => number): Estimate =>
    estimate(runs.map((run, i) => value(run) - value(ofLocal[i])));
  const regret = ({ steady }: Run): number => steady.all.regret;
  const late = ({ steady }: Run): number => steady.late.regret;
  const newModel = (run: Run): number => run.newModel.secondHalf.regret;
  const { countNoise } = runs[0];
  return {
    ...(countNoise === undefined ? {} : { countNoise }),
    regret: estimateValue(regret),
    againstLocal: against(regret),
    success: estimateValue(({ steady }) => steady.all.success),
    costPer1000Usd: estimateValue(({ steady }) => 1000 * steady.all.costUsd),
    lateRegret: estimateValue(late),
    lateAgainstLocal: against(late),
    newModelRegret: estimateValue(newModel),
    newModelAgainstLocal: against(newModel),
  };
}

/** Returns the mean and its standard error. The standard error of a single value is unknown, so it is NaN and not 0. */
export function estimate(values: readonly number[]): Estimate {
  const mean = values.reduce((sum, value) => sum + value, 0) / values.length;
  const square = values.reduce((sum, value) => sum + (value - mean) ** 2, 0) / (values.length - 1);
  return { mean, standardError: values.length > 1 ? Math.sqrt(square / values.length) : NaN };
}
