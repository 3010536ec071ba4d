/**
 * Combines round results and the router's own requests into the prior for one model–task pair.
 *
 * The likelihood of the noisy sums is integrated on a grid. Adding the counts to a Beta distribution would ignore the
 * noise, the delta method fails for small counts, and Markov chain Monte Carlo is slow and non-deterministic.
 */
import { splitSignalKey } from '@secagg/schema';
import {
  clamp,
  findHistogram,
  findMeasureBound,
  type HistogramMeasureName,
  HOUR_MS,
  KNOTS,
} from '@secagg/schema/internal';
import { type Catalogue } from './catalogue';
import {
  type CellEvidence,
  type NoisyRatio,
  noOwnStatistics,
  type OwnBucket,
  type OwnStatistics,
  type RoundEvidence,
  type Summary,
  TOTALS,
} from './evidence';
import { mixQualities } from './fleet-weight';
import { resolveHistograms } from './histogram-evidence';
import { hasSuccessLatency, readSuccessLatency, usesSuccessLatency } from './latency-definition';
import { type Moments, computeMoments } from './special';
import { type Beta, type Prior, type PriorOptions, type PriorState, selectEstimates } from './prior';
import {
  readCellFromResult,
  readCellFromSums,
  combineEvidence,
  isLatencyWithheld,
  poolRatios,
  type RoundWeight,
  weighRounds,
  type WeightedCell,
  weightAt,
} from './likelihood';
import { countScores, hasScores } from './quality';
import { gatherScores, listScoredRounds } from './score-evidence';
import { volumePosterior } from './volume';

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

/** Fallback bounds if no round specifies any. They match `defaultFields`. */
const BOUND = { latency: 60, cost: 1e-4 };
/** Without a histogram, no estimate is below this fraction of the bound. */
const MIN_FRACTION = 1e-4;

/** Returns the estimate that own requests alone approach if their mean is lower, as for a free model. */
export const getMinEstimate = (measure: HistogramMeasureName): number => MIN_FRACTION * BOUND[measure];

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
  const { nowMs, isListed, catalogue, exploration = EXPLORATION } = evidence;
  const others = catalogue?.others.get(key);
  const limitMs = nowMs - options.age_limit_hours * HOUR_MS;
  const { all, used, isFresh } = selectCells(key, evidence, options);
  const buckets = evidence.own ?? [];
  const freshOwn = buckets.filter(({ timeMs }) => timeMs >= limitMs);
  const isOwnFresh = freshOwn.length > 0;
  // The router's own requests are subtracted from every round, so use all of them, however old, if any round is used.
  const own = sumOwnStatistics(used.length === 0 && isOwnFresh ? freshOwn : buckets, nowMs, options, isSuccessLatency);
  // Recent local requests only prevent expiry if there are enough of them to be usable on their own.
  const freshRequests = sumOwnStatistics(freshOwn, nowMs, options, isSuccessLatency).count;
  const hasEnoughOwnData = freshRequests > 0 && freshRequests >= options.min_mass;
  const isExpired = !isFresh && !hasEnoughOwnData && (all.some(isMeasured) || !isOwnFresh);

  const dips = catalogue?.dips?.get(key);
  const typical = dips ? used.filter(({ round }) => !dips.has(round)) : used;
  const comparable = typical.filter(({ round }) => hasSuccessLatency(round) === isSuccessLatency);
  const before = others ? { prior_alpha: others.success.alpha, prior_beta: others.success.beta } : options;
  const success = successPosterior({ count: own.count, sum: own.successes }, poolRatios(typical, 'success'), before);
  const mass = getMass(success, options) - (others?.addedMass ?? 0);
  const measured = used.filter(isMeasured);
  const volume = volumePosterior(used);
  const latestMs = measured.reduce((latest, { round }) => Math.max(latest, round.timeMs), 0);
  const outputTokens = catalogue?.outputTokens?.get(key);
  const { model, task } = splitSignalKey(key);
  return {
    model,
    task,
    state: determineState(used, own.count, mass, isExpired, options),
    listed: isListed,
    success: capMass(success, options.max_mass),
    ...(others && { draw: drawnFrom(capMass(success, options.max_mass), exploration, others) }),
    latency_s: estimatePositiveMean(own, comparable, 'latency', options),
    cost_usd_per_token: estimatePositiveMean(own, used, 'cost', options),
    ...estimateQuality(key, evidence, options),
    ...(outputTokens !== undefined && { output_tokens: outputTokens }),
    mass: Math.max(0, mass),
    own_requests: own.count,
    rounds: measured.length,
    rounds_withheld: used.filter(({ cell }) => isWithheld(cell)).length,
    requests_per_round: volume ? summarise(volume) : null,
    newest_round_time: latestMs > 0 ? new Date(latestMs).toISOString() : null,
    from: describeSources(own.count, measured, others !== undefined && isInformative(others.success, options)),
  };
}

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
function isInformative({ alpha, beta }: Beta, options: PriorOptions): boolean {
  const { prior_alpha: a, prior_beta: b } = options;
  return getMass({ alpha, beta }, options) >= 1 || Math.abs(alpha / (alpha + beta) - a / (a + b)) >= 0.05;
}

const isWithheld = (cell: CellEvidence): boolean => cell.kind !== 'measured' || cell.isWithheld;
const isMeasured = ({ cell }: WeightedCell): boolean => cell.kind === 'measured';

/** Returns whether any cell was published, or the withheld cells together carry enough evidence. */
function hasUsefulEvidence(cells: readonly WeightedCell[], options: PriorOptions): boolean {
  if (cells.some(({ cell }) => !isWithheld(cell))) return true;
  return (
    getMass(successPosterior({ count: 0, sum: 0 }, poolRatios(cells, 'success'), options), options) >= options.min_mass
  );
}

/** Returns the effective sample size of a posterior, in requests. */
const getMass = ({ alpha, beta }: Beta, { prior_alpha, prior_beta }: PriorOptions): number =>
  alpha + beta - prior_alpha - prior_beta;

/** Returns a pair's cells from all rounds, and the ones to use. Old rounds are used only if no recent round is useful. */
export function selectCells(key: string, evidence: KeyEvidence, options: PriorOptions) {
  const limitMs = evidence.nowMs - options.age_limit_hours * HOUR_MS;
  const all = collectCells(key, evidence, options);
  const fresh = all.filter(({ round }) => round.timeMs >= limitMs);
  const isFresh = hasUsefulEvidence(fresh, options);
  return { all, used: isFresh ? fresh : all, isFresh };
}

function collectCells(key: string, { rounds, nowMs, catalogue }: KeyEvidence, options: PriorOptions): WeightedCell[] {
  const uses = catalogue?.uses ?? weighRounds(rounds);
  const cells: WeightedCell[] = [];
  for (const round of rounds) {
    const cell = cellOf(round, key);
    if (cell)
      cells.push({ cell, round, use: uses.get(round) as RoundWeight, weight: weightAt(nowMs - round.timeMs, options) });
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
    const weight = weightAt(nowMs - timeMs, options);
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
 * Estimates the mean of a positive quantity whose standard deviation is proportional to its mean, with the Gamma
 * quasi-likelihood (McCullagh and Nelder, Generalized Linear Models, 1989). Returns null if no values were reported.
 */
function estimatePositiveMean(
  own: OwnStatistics,
  used: readonly WeightedCell[],
  measure: HistogramMeasureName,
  { variation }: PriorOptions,
): Prior['latency_s'] {
  const cells = resolveHistograms(used, measure);
  const rounds = poolRatios(cells, measure);
  if (own[measure].count === 0 && (rounds.length === 0 || (measure === 'latency' && isLatencyWithheld(cells))))
    return null;
  const bounds = used.map(({ round }) => getBound(round, measure)).filter((bound) => bound !== undefined);
  const squared = squaredVariation(own[measure], variation);
  const { count, sum: total, logNoise } = combineEvidence(own[measure], rounds);
  const sum = Math.max(0, total);
  // The router's own measurements can exceed the bound used in rounds.
  const high = Math.max(...(bounds.length > 0 ? bounds : [BOUND[measure]]), count > 0 ? (10 * sum) / count : 0);
  const logDensity = (log: number): number => {
    const mean = Math.exp(log);
    const exact = count > 0 ? -(count / squared) * (log + sum / (count * mean)) : 0;
    return exact + logNoise(mean, squared * mean * mean);
  };
  const hasKnots = used.some(
    ({ round: { source } }) => source.kind === 'sums' && findHistogram(source.layout.fields, measure),
  );
  const low = hasKnots ? KNOTS[measure][1] / 16 : high * MIN_FRACTION;
  const moments = computeMoments(logDensity, Math.log(low), Math.log(high), Math.exp);
  const { mean, variance } = moments;
  return { ...summarise(moments), shape: (mean * mean) / variance, rate: mean / variance };
}

function getBound({ source }: RoundEvidence, measure: HistogramMeasureName): number | undefined {
  return source.kind === 'sums' ? findMeasureBound(source.layout.fields, measure) : undefined;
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
  if (!pooled && catalogue?.quality && catalogue.others.has(key)) return { quality: null };
  const scores = pooled ?? gatherScores(key, listScoredRounds(rounds, nowMs, options), own, nowMs, options);
  const ratios = [scores.noisy, scores.cohorts].filter((ratio) => ratio !== undefined);
  if (!pooled && ratios.length === 0 && scores.exact.count === 0) return { quality: null };
  const { alpha = 1, beta = 1 } = pooled?.predicted ?? {};
  const posterior = successPosterior(scores.exact, ratios, { prior_alpha: alpha, prior_beta: beta });
  return {
    quality: { ...summariseBeta(posterior), ...capMass(posterior, options.max_mass) },
    scores: pooled || hasScores([scores]) ? countScores(scores) : 0,
    ...(pooled && !pooled.isModelScored && { model_unscored: true }),
  };
}

const summarise = ({ mean, variance }: Moments) => ({ mean, standard_deviation: Math.sqrt(variance) });

function determineState(
  used: readonly WeightedCell[],
  ownRequests: number,
  mass: number,
  isExpired: boolean,
  { min_mass }: PriorOptions,
): PriorState {
  if (used.length === 0 && ownRequests === 0) return 'no_evidence';
  const isSilent = ownRequests === 0 && used.every(({ cell }) => isWithheld(cell));
  if (isSilent && mass < min_mass) return 'withheld';
  if (isExpired) return 'expired';
  return mass >= min_mass ? 'usable' : 'uncertain';
}

/** The weight of the assumed variation, in requests, when it is blended with the router's observed variation. */
const VARIATION_REQUESTS = 10;

/** Returns the squared coefficient of variation. It approaches the observed value as the router's own requests grow. */
function squaredVariation({ count, sum, squares }: Summary, assumed: number): number {
  const mean = sum / count;
  const own = count > 1 && mean > 0 ? Math.max(0, squares / count - mean * mean) / (mean * mean) : 0;
  const weight = count > 1 && mean > 0 ? count : 0;
  return (weight * own + VARIATION_REQUESTS * assumed * assumed) / (weight + VARIATION_REQUESTS);
}

// Success probability. Exact evidence updates a Beta prior. Noisy evidence multiplies that density on a grid, and the
// result is the Beta distribution with the same mean and variance.

/**
 * The fraction of the posterior's standard deviation used for sampling. It was chosen by measurement.
 */
export const EXPLORATION = 0.5;
/** Lower bound for both Beta parameters. */
const MIN_PARAMETER = 0.01;

type Options = Pick<PriorOptions, 'prior_alpha' | 'prior_beta'>;

/**
 * Computes the posterior of the success probability.
 * @param exact Requests observed without noise.
 * @param rounds Independent evidence from rounds.
 */
export function successPosterior(
  exact: { readonly count: number; readonly sum: number },
  rounds: readonly NoisyRatio[],
  options: Options,
): Beta {
  const { count, sum: total, isExact, logNoise } = combineEvidence(exact, rounds);
  const sum = Math.max(0, total);
  const alpha = options.prior_alpha + sum;
  const beta = options.prior_beta + Math.max(0, count - sum);
  if (isExact) return { alpha, beta };
  const logDensity = (p: number): number =>
    (alpha - 1) * Math.log(p) + (beta - 1) * Math.log1p(-p) + logNoise(p, p * (1 - p));
  return fitBeta(computeMoments(logDensity, 0, 1));
}

export function summariseBeta({ alpha, beta }: Beta): { mean: number; standard_deviation: number } {
  const mass = alpha + beta;
  const mean = alpha / mass;
  return { mean, standard_deviation: Math.sqrt((mean * (1 - mean)) / (mass + 1)) };
}

/** Returns the Beta distribution with the given mean and variance. */
export function fitBeta({ mean: exact, variance }: Moments): Beta {
  const mean = Math.min(Math.max(exact, 1e-12), 1 - 1e-12);
  const mass = Math.max((mean * (1 - mean)) / variance - 1, Number.MIN_VALUE);
  return { alpha: mean * mass, beta: (1 - mean) * mass };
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
  const variance = exploration * exploration * (1 - others.correlation);
  // Cap the mass so that zero exploration still gives a valid, very narrow distribution.
  const scale = Math.max(1, Math.min((mass + 1) / variance - 1, 1e9) / mass);
  return { alpha: alpha * scale, beta: beta * scale };
}

/** Scales a Beta distribution so that alpha + beta is at most `maxMass`. Both parameters are positive for any input. */
export function capMass({ alpha, beta }: Beta, maxMass: number): Beta {
  const mass = alpha + beta;
  if (!(mass > 0 && mass < Infinity)) return { alpha: 1, beta: 1 };
  const scale = Math.min(1, maxMass / mass);
  const rescale = (value: number): number => clamp(value * scale, MIN_PARAMETER, maxMass - MIN_PARAMETER);
  return { alpha: rescale(alpha), beta: rescale(beta) };
}
