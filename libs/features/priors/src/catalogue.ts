/**
 * Computes the catalogue-wide statistics that every model–task pair's prior depends on. They only need to be recomputed
 * when the evidence changes.
 */
import { splitSignalKey } from '@secagg/schema';
import { isClosed } from '@secagg/schema/internal/layout/presence';
import { TOTALS } from '@secagg/schema/internal/messages/total';
import { type Dips, findBriefDips } from './brief-dips';
import { type NoisyRatio, type OwnBucket, type RoundEvidence } from './evidence';
import { type FleetAgreement, weighFleet } from './fleet-weight';
import { isExact } from './likelihood';
import { estimateOutputLengths, type PairOutput } from './output-length';
import { type FromOthers, type PairSums } from './pooling-types';
import { type PriorOptions } from './prior';
import { poolQuality, type QualityEvidence, type ScoredPair } from './quality';
import { refineRareFailures } from './rare-failures';
import { createReader, readCellFromResult, toRatio } from './round-cells';
import { RatioPool } from './round-pooling';
import { getCarriedMs, getValueAge, type RoundWeight, type RoundWeights, weighAge, weighRounds } from './round-weights';
import { gatherScores, listScoredRounds, type ScoredRound, weighScore } from './score-evidence';
import { predictFromOtherPairs } from './success-pooling';

export interface CatalogueEvidence {
  readonly rounds: readonly RoundEvidence[];
  /** The router's own requests. Omit this for priors that will be shared. */
  readonly own?: (key: string) => readonly OwnBucket[];
  readonly nowMs: number;
}

export interface Catalogue {
  /** The weight of each round. */
  readonly uses: RoundWeights;
  readonly others: ReadonlyMap<string, FromOthers>;
  /** The rounds in which each key's model had a brief outage. */
  readonly dips?: Dips;
  /** The evidence about each key's mean score. Empty if nothing has been scored. */
  readonly quality?: ReadonlyMap<string, QualityEvidence>;
  /** The expected length of each key's answers. Empty if the router has not reported any. */
  readonly outputTokens?: ReadonlyMap<string, number>;
  /** The catalogue of the router's own requests alone. Only present if the evidence has own requests and rounds. */
  readonly alone?: Catalogue;
  /** How well the fleet's scores predict the router's own. It is present whenever `alone` is. */
  readonly agreement?: FleetAgreement;
}

/**
 * Computes the round weights and, for each model–task pair, the prior implied by all other pairs.
 * @param keys The model–task pairs to estimate, without duplicates.
 * @throws If a key is not a valid `model:task`.
 */
export function catalogueOf(keys: readonly string[], evidence: CatalogueEvidence, options: PriorOptions): Catalogue {
  const { rounds, own, nowMs } = evidence;
  const pairs = keys.map((key) => splitSignalKey(key));
  const buckets = keys.map((key) => own?.(key) ?? []);
  const listScores = (scoredRounds: readonly ScoredRound[], ownBuckets: readonly (readonly OwnBucket[])[]) =>
    pairs.map(({ model, task }, i): ScoredPair => {
      const scores = gatherScores(keys[i], scoredRounds, ownBuckets[i] ?? [], nowMs, options);
      return { model, task, scores };
    });

  const outputs = pairs.map(({ model, task }, i) => ({ model, task, bySize: sumOutputs(buckets[i], nowMs, options) }));
  const outputTokens = indexByKey(keys, estimateOutputLengths(outputs));
  const successes = poolSuccesses(keys, { rounds, nowMs, buckets }, options);
  const scoredRounds = listScoredRounds(rounds, nowMs, options);
  if (!own || rounds.length === 0) {
    const quality = poolQuality(listScores(scoredRounds, buckets));
    return { ...successes, quality: indexByKey(keys, quality), outputTokens };
  }

  // With both sources, the router's own scores decide how far the fleet's scores are trusted.
  const ownScores = listScores([], buckets);
  const fleetScores = listScores(scoredRounds, []);
  const { quality, agreement } = weighFleet(ownScores, fleetScores);
  const alone: Catalogue = {
    ...poolSuccesses(keys, { rounds: [], nowMs, buckets }, options),
    quality: indexByKey(keys, poolQuality(ownScores)),
    outputTokens,
  };
  return { ...successes, quality: indexByKey(keys, quality), outputTokens, alone, agreement };
}

/** @param values One value for each key, or undefined for an empty map. */
function indexByKey<T>(keys: readonly string[], values: readonly T[] = []): Map<string, T> {
  return new Map(values.map((value, i) => [keys[i], value]));
}

/** Predicts each pair's success rate from the other pairs, without the rounds of brief outages. */
function poolSuccesses(
  keys: readonly string[],
  evidence: Omit<SuccessEvidence, 'uses' | 'dips'>,
  options: PriorOptions,
): Pick<Catalogue, 'uses' | 'dips' | 'others'> {
  const uses = weighRounds(evidence.rounds);
  // A low rate throughout a span is not brief.
  const dips = findBriefDips(evidence.rounds, (round) =>
    readSuccesses(round).filter(([key]) => getCarriedMs(round, key, 'requests') === 0),
  );
  const sums = sumSuccesses(keys, { ...evidence, uses, dips }, options);
  const broad = predictFromOtherPairs(sums, { alpha: options.prior_alpha, beta: options.prior_beta });
  return { uses, dips, others: indexByKey(keys, refineRareFailures(sums, broad)) };
}

/** Adds up the lengths of a pair's answers for each size class of prompt, weighted by age. */
function sumOutputs(buckets: readonly OwnBucket[], nowMs: number, options: PriorOptions): PairOutput['bySize'] {
  const bySize = new Map<string, { count: number; sum: number }>();
  for (const { timeMs, statistics } of buckets) {
    const weight = weighScore(nowMs - timeMs, options);
    const { output_tokens: outputs = {} } = statistics;
    for (const size of Object.keys(outputs)) {
      const total = bySize.get(size) ?? { count: 0, sum: 0 };
      bySize.set(size, total);
      total.count += weight * outputs[size].count;
      total.sum += weight * outputs[size].sum;
    }
  }
  return bySize;
}

interface SuccessEvidence extends Pick<CatalogueEvidence, 'rounds' | 'nowMs'>, Pick<Catalogue, 'uses' | 'dips'> {
  /** The router's own requests, in the order of the keys. */
  readonly buckets?: readonly (readonly OwnBucket[])[];
}

/** Adds up each pair's requests and successes, weighted by age. */
export function sumSuccesses(
  keys: readonly string[],
  { rounds, nowMs, uses, dips, buckets }: SuccessEvidence,
  options: PriorOptions,
): PairSums[] {
  const indexOfKey = new Map(keys.map((key, index) => [key, index]));
  const totals = keys.map((key) => {
    const { model, task } = splitSignalKey(key);
    return { model, task, count: 0, successes: 0, noisy: new RatioPool() };
  });
  for (const round of rounds) {
    // Skip totals from other cohorts, so that a malicious router there affects only the pair that it falsifies.
    if (round.cluster === TOTALS) continue;
    const roundWeight = uses.get(round) as RoundWeight;
    for (const [key, ratio] of readSuccesses(round)) {
      const index = indexOfKey.get(key);
      if (index === undefined || dips?.get(key)?.has(round)) continue;
      const total = totals[index];
      const ageWeight = weighAge(getValueAge(round, key, 'requests', nowMs), options);
      if (isExact(ratio)) {
        total.count += ageWeight * Math.max(0, ratio.count);
        total.successes += ageWeight * Math.max(0, ratio.sum);
      } else {
        total.noisy.add(ratio, roundWeight, ageWeight);
      }
    }
  }
  for (const [index, total] of totals.entries()) {
    for (const { timeMs, statistics } of buckets?.[index] ?? []) {
      const ageWeight = weighAge(nowMs - timeMs, options);
      total.count += ageWeight * statistics.count;
      total.successes += ageWeight * statistics.successes;
    }
  }
  return totals.map((total) => ({ ...total, noisy: total.noisy.ratio }));
}

/** Lists the successes and requests of every pair that a round has measured. */
function readSuccesses({ source }: RoundEvidence): [string, NoisyRatio][] {
  if (source.kind === 'result')
    return Object.keys(source.signals).flatMap((key) => {
      const cell = readCellFromResult(source, key);
      return cell?.kind === 'measured' && cell.ratios.success ? [[key, cell.ratios.success]] : [];
    });
  const read = createReader(source, 'success');
  if (!read) return [];
  return source.layout.keys.flatMap((key, index) =>
    isClosed(source.layout, source.sums, index) ? [] : [[key, toRatio(read(index))]],
  );
}
