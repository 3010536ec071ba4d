/**
 * Combines round results and the router's own requests into the prior for one model–task pair.
 *
 * The catalogue supplies a prediction from the other pairs. This module selects the pair's evidence by age, updates
 * that prediction with it (`posteriors.ts`), and describes the result.
 */
import { splitSignalKey } from '@secagg/schema';
import { TOTALS } from '@secagg/schema/internal/messages/total';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { capMass, fitBeta } from './beta';
import { type Catalogue } from './catalogue';
import {
  type CellEvidence,
  noOwnStatistics,
  type OwnBucket,
  type OwnStatistics,
  type RoundEvidence,
  type Summary,
} from './evidence';
import { mixQualities } from './fleet-weight';
import { hasSuccessLatency, readSuccessLatency, usesSuccessLatency } from './latency-definition';
import { estimatePositiveMean, estimateRate } from './posteriors';
import { type Beta, type Prior, type PriorOptions, type PriorState, selectEstimates } from './prior';
import { countScores, hasScores } from './quality';
import { readCellFromResult, readCellFromSums } from './round-cells';
import { poolRatios, type WeightedCell } from './round-pooling';
import { getValueAge, type RoundWeight, weighAge, weighRounds } from './round-weights';
import { gatherScores, listScoredRounds } from './score-evidence';
import { estimateVolume } from './volume';

export interface KeyEvidence {
  readonly rounds: readonly RoundEvidence[];
  /** The router's own requests. Omit this for priors that will be shared. */
  readonly own?: readonly OwnBucket[];
  readonly nowMs: number;
  /** Whether the pair is in the latest catalogue. */
  readonly isListed: boolean;
  /**
   * Predictions from the other pairs, computed from the same evidence. If omitted, the pair is estimated on its own.
   */
  readonly catalogue?: Catalogue;
  /** The amount of exploration, from 0 to 1. */
  readonly exploration?: number;
}

/**
 * The fraction of the posterior's standard deviation used for sampling. It was chosen by measurement.
 */
export const EXPLORATION = 0.5;

/** The evidence about a pair that remains after the age limit. */
interface SelectedEvidence {
  readonly cells: readonly WeightedCell[];
  readonly own: OwnStatistics;
  readonly isExpired: boolean;
}

export const cellOf = ({ source }: RoundEvidence, key: string): CellEvidence | undefined =>
  source.kind === 'sums' ? readCellFromSums(source, key) : readCellFromResult(source, key);

/**
 * Computes the prior for one model–task pair. If the evidence has both rounds and own requests, the field `own` of the
 * result contains the estimates without the rounds.
 * @throws If `key` is not a valid `model:task`.
 * @example
 * ```ts
 * import { addStatistics, noOwnStatistics, priorOf, priorOptionsSchema, statisticsOf } from '@secagg/priors';
 *
 * const nowMs = Date.now();
 * const statistics = addStatistics(noOwnStatistics, statisticsOf({ success: true, latency_s: 1.2 }));
 * const evidence = { rounds: [], own: [{ timeMs: nowMs, statistics }], nowMs, isListed: true };
 * console.log(priorOf('gpt-4o:code', evidence, priorOptionsSchema.parse({})).success);
 * ```
 */
export function priorOf(key: string, evidence: KeyEvidence, options: PriorOptions): Prior {
  const isSuccessLatency = usesSuccessLatency(evidence.rounds);
  const prior = estimatePair(key, evidence, options, isSuccessLatency);
  const { own, rounds, catalogue } = evidence;
  if (!own || rounds.length === 0) return prior;
  const alone = estimatePair(key, { ...evidence, rounds: [], catalogue: catalogue?.alone }, options, isSuccessLatency);
  if (prior.quality && alone.quality && catalogue?.agreement) {
    const mixture = fitBeta(mixQualities(alone.quality, prior.quality, catalogue.agreement.weight));
    prior.quality = { ...summariseBeta(mixture), ...capMass(mixture, options.max_mass) };
  }
  prior.own = selectEstimates(alone);
  return prior;
}

function estimatePair(key: string, evidence: KeyEvidence, options: PriorOptions, isSuccessLatency: boolean): Prior {
  const { isListed, catalogue, exploration = EXPLORATION } = evidence;
  const { model, task } = splitSignalKey(key);
  const selected = selectEvidence(key, evidence, options, isSuccessLatency);
  const { cells, own } = selected;

  // Brief outages affect neither the success rate nor the latency. Latencies must also share one definition.
  const dips = catalogue?.dips?.get(key);
  const successCells = dips ? cells.filter(({ round }) => !dips.has(round)) : cells;
  const latencyCells = successCells.filter(({ round }) => hasSuccessLatency(round) === isSuccessLatency);

  const others = catalogue?.others.get(key);
  const successPrior = others?.success ?? getDefaultPrior(options);
  const ownSuccesses = { count: own.count, sum: own.successes };
  const success = estimateRate(successPrior, ownSuccesses, poolRatios(successCells, 'success'));
  const mass = getMass(success, options) - (others?.addedMass ?? 0);
  const cappedSuccess = capMass(success, options.max_mass);

  const measured = cells.filter(isMeasured);
  const volume = estimateVolume(key, cells);
  const latestMs = measured.reduce((latest, { round }) => Math.max(latest, round.timeMs), 0);
  const outputTokens = catalogue?.outputTokens?.get(key);
  return {
    model,
    task,
    state: determineState(selected, mass, options),
    listed: isListed,
    success: cappedSuccess,
    ...(others && { draw: drawnFrom(cappedSuccess, exploration, others) }),
    latency_s: estimatePositiveMean('latency', own.latency, latencyCells, options.variation),
    cost_usd_per_token: estimatePositiveMean('cost', own.cost, cells, options.variation),
    ...estimateQuality(key, evidence, options),
    ...(outputTokens !== undefined && { output_tokens: outputTokens }),
    mass: Math.max(0, mass),
    own_requests: own.count,
    rounds: measured.length,
    rounds_withheld: cells.filter(({ cell }) => isWithheld(cell)).length,
    requests_per_round: volume ? { mean: volume.mean, standard_deviation: Math.sqrt(volume.variance) } : null,
    newest_round_time: latestMs > 0 ? new Date(latestMs).toISOString() : null,
    from: describeSources(own.count, measured, others !== undefined && isInformative(others.success, options)),
  };
}

/** Applies the age limit to the rounds and to the router's own requests. */
function selectEvidence(
  key: string,
  evidence: KeyEvidence,
  options: PriorOptions,
  isSuccessLatency: boolean,
): SelectedEvidence {
  const { nowMs, own: buckets = [] } = evidence;
  const { all, used, isFresh } = selectCells(key, evidence, options);
  const limitMs = nowMs - options.age_limit_hours * HOUR_MS;
  const freshBuckets = buckets.filter(({ timeMs }) => timeMs >= limitMs);
  const hasFreshBuckets = freshBuckets.length > 0;

  // The router's own requests are subtracted from every round, so use all of them, however old, if any round is used.
  const usedBuckets = used.length === 0 && hasFreshBuckets ? freshBuckets : buckets;
  const own = sumOwnStatistics(usedBuckets, nowMs, options, isSuccessLatency);

  // If old rounds are used, recent own requests prevent expiry only if there are enough of them to be usable alone.
  const freshRequests = sumOwnStatistics(freshBuckets, nowMs, options, isSuccessLatency).count;
  const hasEnoughFreshRequests = freshRequests > 0 && freshRequests >= options.min_mass;
  const reliesOnOldEvidence = all.some(isMeasured) || !hasFreshBuckets;
  return { cells: used, own, isExpired: !isFresh && !hasEnoughFreshRequests && reliesOnOldEvidence };
}

const getDefaultPrior = ({ prior_alpha: alpha, prior_beta: beta }: PriorOptions): Beta => ({ alpha, beta });

/**
 * Describes the sources of a prior in words. The text is part of exported packs and is compared during verification.
 */
function describeSources(own: number, measured: readonly WeightedCell[], isFromOthers: boolean): string {
  const rounds = measured.filter(({ round }) => round.cluster !== TOTALS).length;
  const counted = (count: number, what: string): string[] =>
    count > 0 ? [`${count} ${what}${count === 1 ? '' : 's'}`] : [];
  const sources = [
    ...counted(Math.round(own), 'own request'),
    ...counted(rounds, 'round'),
    ...(measured.length > rounds ? ['other cohorts'] : []),
    ...(isFromOthers ? ['its other tasks'] : []),
  ];
  return sources.join(', ') || 'nothing yet';
}

/** Returns whether the other pairs change the prior enough to be listed as a source. */
function isInformative(predicted: Beta, options: PriorOptions): boolean {
  const shift = summariseBeta(predicted).mean - summariseBeta(getDefaultPrior(options)).mean;
  return getMass(predicted, options) >= 1 || Math.abs(shift) >= 0.05;
}

const isWithheld = (cell: CellEvidence): boolean => cell.kind !== 'measured' || cell.isWithheld;
const isMeasured = ({ cell }: WeightedCell): boolean => cell.kind === 'measured';

/** Returns whether any cell was published, or the withheld cells together carry enough evidence. */
function hasUsefulEvidence(cells: readonly WeightedCell[], options: PriorOptions): boolean {
  if (cells.some(({ cell }) => !isWithheld(cell))) return true;
  const posterior = estimateRate(getDefaultPrior(options), { count: 0, sum: 0 }, poolRatios(cells, 'success'));
  return getMass(posterior, options) >= options.min_mass;
}

/** Returns the effective sample size of a posterior, in requests. */
const getMass = ({ alpha, beta }: Beta, { prior_alpha, prior_beta }: PriorOptions): number =>
  alpha + beta - prior_alpha - prior_beta;

/**
 * Returns a pair's cells from all rounds, and the ones to use. Old rounds are used only if no recent round is useful.
 */
export function selectCells(
  key: string,
  evidence: KeyEvidence,
  options: PriorOptions,
): { all: WeightedCell[]; used: WeightedCell[]; isFresh: boolean } {
  const limitMs = evidence.nowMs - options.age_limit_hours * HOUR_MS;
  const all = collectCells(key, evidence, options);
  const fresh = all.filter(({ round }) => round.timeMs >= limitMs);
  const isFresh = hasUsefulEvidence(fresh, options);
  return { all, used: isFresh ? fresh : all, isFresh };
}

function collectCells(key: string, { rounds, nowMs, catalogue }: KeyEvidence, options: PriorOptions): WeightedCell[] {
  const roundWeights = catalogue?.uses ?? weighRounds(rounds);
  const cells: WeightedCell[] = [];
  for (const round of rounds) {
    const cell = cellOf(round, key);
    if (!cell) continue;
    const roundWeight = roundWeights.get(round) as RoundWeight;
    cells.push({ cell, round, roundWeight, ageWeight: weighAge(getValueAge(round, key, 'requests', nowMs), options) });
  }
  return cells;
}

/** Adds up the measures other than scores and lengths, which age more slowly. It runs often, so it copies nothing. */
function sumOwnStatistics(
  buckets: readonly OwnBucket[],
  nowMs: number,
  options: PriorOptions,
  isSuccessLatency: boolean,
): OwnStatistics {
  const latency = { ...noOwnStatistics.latency };
  const cost = { ...noOwnStatistics.cost };
  let count = 0;
  let successes = 0;
  for (const { timeMs, statistics } of buckets) {
    const weight = weighAge(nowMs - timeMs, options);
    count += weight * statistics.count;
    successes += weight * statistics.successes;
    addSummary(latency, isSuccessLatency ? readSuccessLatency(statistics) : statistics.latency, weight);
    addSummary(cost, statistics.cost, weight);
  }
  return { count, successes, latency, cost, quality: noOwnStatistics.quality };
}

function addSummary(total: Summary, { count, sum, squares }: Summary, weight: number): void {
  total.count += weight * count;
  total.sum += weight * sum;
  total.squares += weight * squares;
}

/**
 * Estimates the mean of scores in [0, 1]. Their variance is at most that of a Bernoulli variable with the same mean.
 * Scores lose weight slowly, and the age limit does not apply to them.
 */
function estimateQuality(
  key: string,
  evidence: KeyEvidence,
  options: PriorOptions,
): Pick<Prior, 'quality' | 'scores' | 'model_unscored'> {
  const { rounds, own = [], nowMs, catalogue } = evidence;
  const pooled = catalogue?.quality?.get(key);
  const isCatalogueUnscored = !pooled && catalogue?.quality !== undefined && catalogue.others.has(key);
  if (isCatalogueUnscored) return { quality: null };
  const scores = pooled ?? gatherScores(key, listScoredRounds(rounds, nowMs, options), own, nowMs, options);
  const ratios = [scores.noisy, scores.cohorts].filter((ratio) => ratio !== undefined);
  if (!pooled && ratios.length === 0 && scores.exact.count === 0) return { quality: null };
  const posterior = estimateRate(pooled?.predicted ?? { alpha: 1, beta: 1 }, scores.exact, ratios);
  return {
    quality: { ...summariseBeta(posterior), ...capMass(posterior, options.max_mass) },
    scores: pooled || hasScores([scores]) ? countScores(scores) : 0,
    ...(pooled && !pooled.isModelScored && { model_unscored: true }),
  };
}

/** @param mass The effective sample size of the success rate. */
function determineState({ cells, own, isExpired }: SelectedEvidence, mass: number, options: PriorOptions): PriorState {
  if (cells.length === 0 && own.count === 0) return 'no_evidence';
  const hasOnlyWithheldCells = own.count === 0 && cells.every(({ cell }) => isWithheld(cell));
  if (hasOnlyWithheldCells && mass < options.min_mass) return 'withheld';
  if (isExpired) return 'expired';
  return mass >= options.min_mass ? 'usable' : 'uncertain';
}

export function summariseBeta({ alpha, beta }: Beta): { mean: number; standard_deviation: number } {
  const mass = alpha + beta;
  const mean = alpha / mass;
  return { mean, standard_deviation: Math.sqrt((mean * (1 - mean)) / (mass + 1)) };
}

/**
 * Returns the distribution for Thompson sampling, which has the same mean and a smaller variance.
 * @param exploration The fraction of the standard deviation to retain, from 0 to 1.
 * @param others The correlation between models at this task. Shared uncertainty is removed because it does not affect
 * the choice.
 */
export function drawnFrom(
  { alpha, beta }: Beta,
  exploration: number,
  others: { readonly correlation: number } = { correlation: 0 },
): Beta {
  const mass = alpha + beta;
  const varianceFactor = exploration * exploration * (1 - others.correlation);
  // The variance is proportional to 1 / (mass + 1). The cap gives zero exploration a valid, very narrow distribution.
  const narrowedMass = Math.min((mass + 1) / varianceFactor - 1, 1e9);
  const scale = Math.max(1, narrowedMass / mass);
  return { alpha: alpha * scale, beta: beta * scale };
}
