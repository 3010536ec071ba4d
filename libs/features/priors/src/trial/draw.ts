/**
 * The randomised trial (docs/features/routing.md, "The trial"). Trial requests are the only routed requests that enter
 * a round, so nothing in this directory may depend on the node's own statistics, breakers or conversations.
 */
import { joinKey } from '@secagg/schema/internal/signal/key';
import { sum } from '../helpers';
import { type Random } from '../prior';
import { MIN_FLEET_SD } from '../quality';
import { type LimitedRequest, limitScoredShare, limitTrialModels } from './limits';
import { estimateListCosts } from './list-costs';
import { type PublishedPriors } from './published-priors';
import { estimateQualities } from './quality-beliefs';

/** The default share of requests with `can_score` whose answer the gateway is asked to score. */
export const SCORED_SHARE = 0.05;
/** The fraction of the scored requests that are in the trial. */
export const TRIAL_FRACTION = 0.5;
/** Limits how far false sums can steer the trial. The excess is spread evenly over all candidates. */
const MAX_MODEL_SHARE = 0.25;
/** Draws are wider than the beliefs, because scoring the runners-up teaches more than scoring the leader. */
const SPREAD = 1.5;
const GRID_CELLS = 64;
/** With this slope, the logistic function is within 0.01 of the normal distribution function. */
const LOGISTIC_SLOPE = 1.702;

/** The fields of a ranking request on which a draw depends. */
export interface TrialRequest extends LimitedRequest {
  readonly task: string;
  readonly can_score?: boolean;
  readonly taken?: string;
  readonly conversation?: { continues?: string[]; session?: string; opening?: string; first_turn?: boolean };
  readonly weights?: unknown;
  readonly worth?: unknown;
  readonly exploration: string;
}

export interface TrialSettings {
  /** Steers the trial. If it is undefined, there is no trial. */
  readonly published: PublishedPriors | undefined;
  readonly scoredShare: number;
  readonly maxCostRatio: number | undefined;
  readonly resolveModel?: (candidate: string) => string;
}

export interface TrialDraw {
  readonly isScored: boolean;
  /** The probability that the request is scored, if it has `can_score`. */
  readonly scoredShare: number;
  readonly isEligible: boolean;
  /** Defined if an eligible request is scored. */
  readonly trialTable?: readonly number[];
  /** The model and the coin are defined if the request is in the trial. */
  readonly trialModel?: string;
  readonly trialCoin?: number;
}

/** Decides whether a request is scored, whether it is in the trial, and which model the trial gives it. */
export function drawTrial(request: TrialRequest, random: Random, settings: TrialSettings): TrialDraw {
  const { published, maxCostRatio: ratio } = settings;
  const coin = request.can_score === true && request.taken === undefined ? random() : 1;
  const isLimited = ratio !== undefined && coin < settings.scoredShare;
  const scoredShare = isLimited ? limitScoredShare(request, ratio, settings.scoredShare) : settings.scoredShare;
  const isScored = coin < scoredShare;
  const isEligible = published !== undefined && isEligibleForTrial(request);
  if (!isScored || !isEligible) return { isScored, scoredShare, isEligible };
  const trialShare = TRIAL_FRACTION * scoredShare;
  const allowed = isLimited ? limitTrialModels(request, ratio, trialShare) : request.candidates;
  const trialTable = tabulateTrial(request, published, settings.resolveModel, allowed);
  if (coin >= trialShare) return { isScored, scoredShare, isEligible, trialTable };
  const trialModel = request.candidates[drawIndex(trialTable, random)];
  return { isScored, scoredShare, isEligible, trialTable, trialModel, trialCoin: coin };
}

/** Returns true if the request may enter the trial. The request alone decides, and not the affinity table. */
function isEligibleForTrial(request: TrialRequest): boolean {
  const { continues = [], session, opening, first_turn: isFirstTurn } = request.conversation ?? {};
  const isNew = continues.length === 0 && (isFirstTurn ?? (session === undefined && opening === undefined));
  const isAutomatic = request.weights === undefined && request.worth === undefined && request.exploration === 'mean';
  return request.can_score === true && request.taken === undefined && isNew && isAutomatic;
}

/**
 * Returns the probability with which the trial draws each candidate: Thompson sampling on the published quality and the
 * list price, with each probability cut to 25%. With few candidates, the result is therefore close to uniform.
 * @param resolveModel maps a candidate to its name in the rounds
 * @param candidates the candidates that the trial may draw. The others get a probability of 0.
 */
export function tabulateTrial(
  request: TrialRequest,
  published: PublishedPriors,
  resolveModel: (candidate: string) => string = (model) => model,
  candidates = request.candidates,
): number[] {
  const { task, prices, prefer, answer_usd: answerUsd } = request;
  // The draw ignores the request's size. Otherwise some models would be scored mostly on long, difficult prompts.
  const costs = estimateListCosts(
    answerUsd === undefined ? { candidates, prices, prefer } : { ...request, candidates },
  );
  const qualities = estimateQualities(
    candidates.map((model) => published.byKey.get(joinKey(resolveModel(model), task))),
    costs.map(({ usdPerToken }) => usdPerToken),
  );
  const lowestCost = Math.min(...costs.map(({ relative }) => relative));
  const utilities = qualities.map(({ mean }, i) => mean - (costs[i].relative - lowestCost));
  const deviations = qualities.map(({ sd }) => SPREAD * Math.hypot(sd, MIN_FLEET_SD));
  const capped = computeWinProbabilities(utilities, deviations).map((share) => Math.min(share, MAX_MODEL_SHARE));
  const excess = 1 - sum(capped);
  const table = new Map(candidates.map((model, i) => [model, capped[i] + excess / capped.length]));
  return request.candidates.map((model) => table.get(model) ?? 0);
}

/** Draws an index from a table of probabilities, with exactly one random number. */
export function drawIndex(probabilities: readonly number[], random: Random): number {
  let remaining = random();
  for (let index = 0; index < probabilities.length; index++) {
    remaining -= probabilities[index];
    if (remaining < 0) return index;
  }
  // Rounding can leave a remainder, which must not select a candidate that has no probability.
  return probabilities.indexOf(Math.max(...probabilities));
}

/**
 * Approximates, for independent normal variables, the probability that each is the largest. With the distribution
 * functions F, for which logistic functions stand in:
 *
 *     P(i is the largest) = ∫ Π_j F_j(x) × dF_i(x) / F_i(x)
 *
 * The integral is a sum over a grid, with each F averaged over the two ends of a cell. Constant factors are omitted,
 * because the result is normalised.
 */
export function computeWinProbabilities(means: readonly number[], deviations: readonly number[]): number[] {
  const low = Math.max(...means.map((mean, i) => mean - 4 * deviations[i]));
  const high = Math.max(...means.map((mean, i) => mean + 4 * deviations[i]));
  const evaluate = (x: number): number[] =>
    means.map((mean, i) => 1 / (1 + Math.exp((LOGISTIC_SLOPE * (mean - x)) / deviations[i])));
  const wins = means.map(() => 0);
  let below = evaluate(low);
  for (let cell = 1; cell <= GRID_CELLS; cell++) {
    const above = evaluate(low + ((high - low) * cell) / GRID_CELLS);
    let allBelow = 1;
    for (let i = 0; i < wins.length; i++) allBelow *= (below[i] + above[i]) / 2;
    for (let i = 0; i < wins.length; i++) wins[i] += (allBelow * (above[i] - below[i])) / (above[i] + below[i]);
    below = above;
  }
  const total = sum(wins);
  return wins.map((win) => win / total);
}
