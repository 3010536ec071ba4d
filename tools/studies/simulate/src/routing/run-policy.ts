/** Measures the regret of gateways that use the product's routing pipeline, on the quality study's simulated fleet. */
import { rhoToEpsilon } from '@secagg/dp-noise';
import { SCORED_SHARE } from '@secagg/priors/internal/trial/draw';
import { createDrawnRounds, type RunRound } from '../quality/drawn-rounds';
import { type FleetSettings } from '../quality/fleet-settings';
import { runFleet } from '../quality/run-fleet';
import { type Workload } from '@secagg/sandbox/quality/workload';
import { hashSeed, uniform } from '@secagg/test-support/random';
import { DELTA_INVERSE } from '../checked-fleet';
import { createCheckedRounds } from '../checked-rounds';
import { getRho } from '../quality/signed-terms';
import { findDefaultModel } from '../quality/study';
import { RegretMeter } from './regret-meter';

/** The total privacy costs of all rounds that the study compares. */
export const EPSILONS = [0.5, 1, 2, 4, 8] as const;

/** The number of routers that compute their own priors and are measured. The others only contribute. */
const TRACKED_ROUTERS = 6;

export interface RunOptions {
  readonly routers: number;
  readonly rounds: number;
  /** Requests per router per round. */
  readonly requests: number;
  /** The value of a correct answer, which both the routers and the regret weigh against its cost. */
  readonly successWorthUsd: number;
  /** Seeds the keys and noise. Without it, they come from the operating system's generator. */
  readonly seed?: string | undefined;
  /** Samples the noise instead of running the protocol, which is much slower. */
  readonly drawNoise?: boolean;
}

/** Routers learn from their own requests, from all requests in plaintext, or from rounds with this total epsilon. */
export type Learning = 'local' | 'pooled' | number;

export const getEpsilonOfRound = (epsilon: number, rounds: number): number =>
  rhoToEpsilon(getRho(epsilon) / rounds, 1 / DELTA_INVERSE);

/**
 * Runs a fleet in which one router joins halfway through.
 * @param label names the repetition, and seeds its traffic
 * @param newModel a model that also becomes available only halfway through
 */
export function runPolicy(
  workload: Workload,
  options: RunOptions,
  learning: Learning,
  label: string,
  newModel?: string,
) {
  const { routers, rounds, requests, successWorthUsd } = options;
  const meter = new RegretMeter(workload, successWorthUsd, Math.floor(rounds / 2));
  const settings: FleetSettings = {
    routers,
    rounds,
    requests,
    answerUsd: successWorthUsd,
    trackedRouters: TRACKED_ROUTERS,
    fleetAdvice: 'verify',
    scoredShare: SCORED_SHARE,
    wrongScores: 0,
    defaultModel: findDefaultModel(workload.models.filter(({ name }) => name !== newModel)),
    newModel: newModel === undefined ? undefined : { name: newModel, afterRounds: meter.halfTime },
    // If routers had another objective than the regret, better knowledge could raise the regret.
    sendsAnswerUsd: successWorthUsd > 0,
    firstRouterJoinsAfter: meter.halfTime,
    onRequest: meter.add,
  };
  let countVariance = 0;
  const measureNoise =
    (runRound: RunRound): RunRound =>
    (keys, byRouter) => {
      const round = runRound(keys, byRouter);
      countVariance += round.noiseVariance / round.layout.fields[0].scale ** 2;
      return round;
    };
  const name = `${label} ${learning} ${newModel}`;
  const sharing = typeof learning === 'number' ? measureNoise(createRounds(options, learning, name)) : learning;
  runFleet(workload, settings, sharing, uniform(hashSeed(`${options.seed ?? ''} ${label}`)));
  return { ...meter.summarise(), countNoise: Math.sqrt(countVariance) };
}

/** These terms give scores the least noise, and leave no pair encrypted. */
const REPLAY_TERMS = { owners: 'one', measures: ['success', 'quality'], proofs: false } as const;

function createRounds(options: RunOptions, totalEpsilon: number, name: string): RunRound {
  const { routers, rounds, seed } = options;
  const terms = { ...REPLAY_TERMS, routers, epsilon: getEpsilonOfRound(totalEpsilon, rounds) };
  const named = seed === undefined ? undefined : `${seed} ${name}`;
  if (!options.drawNoise) return createCheckedRounds(terms, named);
  // The checked rounds assume one colluder too.
  const plan = { ...terms, honestRouters: routers - 1 };
  return createDrawnRounds(plan, named === undefined ? Math.random : uniform(hashSeed(named)));
}
