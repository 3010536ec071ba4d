/** Builds private priors from stated rates of a node's own requests and of one round, for tests of the fleet's advice. */
import {
  addStatistics,
  noOwnStatistics,
  type OwnBucket,
  type PriorIndex,
  priorOf,
  priorOptionsSchema,
  type RoundEvidence,
  statisticsOf,
} from '@secagg/priors';
import { catalogueOf } from '@secagg/priors/internal/catalogue';
import { type FleetAgreement } from '@secagg/priors/internal/fleet-weight';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';

/** The requests of one model–task pair. If `quality` is given, every request has a score of 0 or 1 with this mean. */
export interface PairData {
  readonly requests: number;
  readonly success?: number;
  readonly quality?: number;
  readonly usdPerToken?: number;
}

const OPTIONS = priorOptionsSchema.parse({});
const FIELDS = defaultFields({ quality: true, cost: true });

export function createAdvisedPriors(pairs: Readonly<Record<string, { own?: PairData; fleet: PairData }>>): {
  priors: PriorIndex;
  agreement: FleetAgreement | undefined;
} {
  const keys = Object.keys(pairs).sort();
  const sums = Float64Array.from(keys.flatMap((key) => encodeSums(pairs[key].fleet)));
  const source = { kind: 'sums', layout: { keys, fields: FIELDS }, sums, noiseVariance: FIELDS[0].scale ** 2 } as const;
  const rounds: RoundEvidence[] = [{ cluster: 'test', round: 1, timeMs: 0, participants: 6, source }];
  const own = (key: string): OwnBucket[] => (pairs[key].own ? [createBucket(pairs[key].own)] : []);
  const catalogue = catalogueOf(keys, { rounds, own, nowMs: 0 }, OPTIONS);
  const estimate = (key: string) =>
    priorOf(key, { rounds, own: own(key), nowMs: 0, isListed: true, catalogue }, OPTIONS);
  return { priors: new Map(keys.map((key) => [key, estimate(key)])), agreement: catalogue.agreement };
}

function encodeSums({ requests, success = 1, quality, usdPerToken }: PairData): number[] {
  const scores = quality === undefined ? 0 : requests;
  const priced = usdPerToken === undefined ? 0 : requests;
  const countsAndMeans: Record<string, readonly [number, number]> = {
    samples: [requests, 1],
    successes: [requests, success],
    latency: [requests, 1],
    quality_samples: [scores, 1],
    quality: [scores, quality ?? 0],
    cost_samples: [priced, 1],
    cost: [priced, usdPerToken ?? 0],
  };
  return FIELDS.map(({ name, scale, centre_units: centre }) => {
    const [count, mean] = countsAndMeans[name];
    return count * (mean * scale - centre);
  });
}

function createBucket({ requests, success = 1, quality, usdPerToken }: PairData): OwnBucket {
  const call = statisticsOf({ success: true, latency_s: 1, cost_usd: usdPerToken, tokens: 1 });
  const scores = { count: requests, sum: requests * (quality ?? 0), squares: requests * (quality ?? 0) };
  const statistics = { ...addStatistics(noOwnStatistics, call, requests), successes: success * requests };
  return { timeMs: 0, statistics: quality === undefined ? statistics : { ...statistics, quality: scores } };
}
