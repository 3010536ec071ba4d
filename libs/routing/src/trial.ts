/**
 * The randomised trial (docs/routing.md, "The trial"). Trial requests are the only routed requests that enter a round,
 * so nothing in this file may depend on the node's own statistics, breakers or conversations.
 */
import { type Random } from '@secagg/priors';
import { joinKey } from '@secagg/schema';
import { estimateListCosts } from './cost';
import { type PublishedPriors } from './published-priors';
import { estimateQualities } from './quality-beliefs';
import { type ParsedRequest } from './schemas';

/** The fraction of the scored requests that are in the trial. */
export const TRIAL_FRACTION = 0.5;
/** Limits how far false sums can steer the trial. The excess is spread evenly over all candidates. */
const MAX_MODEL_SHARE = 0.25;
/** Other gateways have different prompts and judges, so the fleet's scores never make a quality certain. */
const MIN_QUALITY_SD = 0.02;
/** Draws are wider than the beliefs, because scoring the runners-up teaches more than scoring the leader. */
const SPREAD = 1.5;
const GRID_CELLS = 64;
/** With this slope, the logistic function is within 0.01 of the normal distribution function. */
const LOGISTIC_SLOPE = 1.702;

/** Returns true if the request may enter the trial. The request alone decides, and not the affinity table. */
export function isEligibleForTrial(request: ParsedRequest): boolean {
  const { continues = [], session, opening, first_turn: isFirstTurn } = request.conversation ?? {};
  const isNew = continues.length === 0 && (isFirstTurn ?? (session === undefined && opening === undefined));
  const isAutomatic = request.weights === undefined && request.worth === undefined && request.exploration === 'mean';
  return request.can_score === true && request.taken === undefined && isNew && isAutomatic;
}

/**
 * Returns the probability with which the trial draws each candidate: Thompson sampling on the published quality and the
 * list price, with each probability cut to 25%. With few candidates, the result is therefore close to uniform.
 * @param resolveModel maps a candidate to its name in the rounds
 */
export function tabulateTrial(
  request: ParsedRequest,
  published: PublishedPriors,
  resolveModel: (candidate: string) => string = (model) => model,
): number[] {
  const { task, candidates, prices, prefer, answer_usd: answerUsd } = request;
  // The draw ignores the request's size. Otherwise some models would be scored mostly on long, difficult prompts.
  const costs = estimateListCosts(answerUsd === undefined ? { candidates, prices, prefer } : request);
  const qualities = estimateQualities(
    candidates.map((model) => published.byKey.get(joinKey(resolveModel(model), task))),
    costs.map(({ usdPerToken }) => usdPerToken),
  );
  const lowestCost = Math.min(...costs.map(({ relative }) => relative));
  const capped = computeWinProbabilities(
    qualities.map(({ mean }, i) => mean - (costs[i].relative - lowestCost)),
    qualities.map(({ sd }) => SPREAD * Math.hypot(sd, MIN_QUALITY_SD)),
  ).map((probability) => Math.min(probability, MAX_MODEL_SHARE));
  const excess = 1 - sum(capped);
  return capped.map((probability) => probability + excess / capped.length);
}

/** Draws an index from a table of probabilities, with exactly one random number. */
export function drawIndex(probabilities: readonly number[], random: Random): number {
  let remaining = random();
  const index = probabilities.findIndex((probability) => (remaining -= probability) < 0);
  // Rounding can leave a remainder, which must not select a candidate that has no probability.
  return index < 0 ? probabilities.indexOf(Math.max(...probabilities)) : index;
}

/** Approximates, for independent normal variables, the probability that each is the largest. */
export function computeWinProbabilities(means: readonly number[], deviations: readonly number[]): number[] {
  const [low, high] = [-4, 4].map((z) => Math.max(...means.map((mean, i) => mean + z * deviations[i])));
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

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);
