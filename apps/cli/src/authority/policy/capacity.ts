/**
 * Sizes the rounds and the storage of a cluster with signed pairs, so that the authority never signs terms under which
 * no round can run. A round has two limits: its transcript must have space for every router's contribution, and its
 * words must be wide enough for their sum.
 */
import { suiteHasRoom } from '@secagg/crypto/internal/suites/suite';
import { MAX_PROVEN_PAIRS } from '@secagg/crypto/internal/verified-inputs/pair-ranges';
import { unitsToRho } from '@secagg/dp-noise/internal/accountant/round-cost';
import { type PolicyTerms } from '@secagg/protocol/internal/core/fleet/authority';
import {
  estimateProvenBytes,
  HEADER_BYTES,
  MAX_CONTRIBUTIONS_BYTES,
} from '@secagg/protocol/internal/core/verified-inputs/capacity';
import { SecaggError } from '@secagg/schema';
import { clamp } from '@secagg/schema/internal/clamp';
import { MAX_WORD_BITS, wordBitsFor } from '@secagg/schema/internal/layout/layout';
import { requestNorm } from '@secagg/schema/internal/layout/request-norm';
import { DEFAULT_ROUND_PLAN } from '@secagg/schema/internal/layout/round-defaults';
import { buildSignedFields } from '@secagg/schema/internal/layout/signed-layout';
import {
  countPairs,
  findPairQuota,
  type SignedPairs,
  WATCHED_PAIR_QUOTA,
} from '@secagg/schema/internal/layout/signed-pairs';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { TRANSCRIPT_RETENTION_DAYS } from './first-plan';
import { UsageError, pluralise } from '../../base/output';
import { type PairCluster } from './pair-cluster';

/** A new fleet shortens the retention of its transcripts to stay within this size, but retains at least a week. */
const DISK_TARGET_BYTES = 20e9;
const MIN_RETENTION_DAYS = 7;
/** The disk space of one stored request, including its place and its index entries. */
const PLACE_BYTES = 300;
/** A node trims its store at 1.5 times its places, and fills them again while a round claims the earlier rows. */
const PEAK_ROWS_PER_PLACE = 3;

export type SizeTerms = Pick<PolicyTerms, 'committee' | 'suites'>;

export interface Load {
  readonly routers: number;
  /** The keys of the coordinator's plan. Its watched pairs add to the signed ones. */
  readonly plannedKeys: readonly string[];
  /** The time between rounds. Defaults to the schedule that `secagg fleet init` configures for the cluster's period. */
  readonly intervalMs?: number;
}

export interface Capacity {
  readonly transcriptBytes: number;
  readonly dailyBytes: number;
  /** The most disk space that a node's waiting requests use. Undefined without quotas. */
  readonly nodeBytes: number | undefined;
}

function estimateContributionBytes({ committee }: SizeTerms, { layout }: PairCluster, keys: number): number {
  if (!layout.pairs.proofs) return HEADER_BYTES + (keys * buildSignedFields(layout).length * MAX_WORD_BITS) / 8;
  try {
    return estimateProvenBytes(layout, keys, committee);
  } catch (error) {
    if (!(error instanceof SecaggError)) throw error;
    // The error for too many pairs has its own advice.
    const advice = keys > MAX_PROVEN_PAIRS ? '' : '; list fewer models or tasks, or use --verified-inputs off';
    throw new UsageError(error.message + advice);
  }
}

/** Returns true if an allowed suite has words that are wide enough for the sum of this many contributions. */
function fitsWords({ suites }: SizeTerms, cluster: PairCluster, participants: number): boolean {
  const { models, tasks, max_requests: limit } = cluster.layout.pairs;
  const fields = buildSignedFields(cluster.layout);
  // Assume the noisiest round at the signed cost, in which every router adds all the required noise. Each then adds the
  // variance norm^2 / (2 rho), and the sum has `participants` times that variance.
  const rho = unitsToRho(Math.max(1, cluster.max_round_rho_units));
  const noiseStdDevUnits = Math.ceil(requestNorm({ fields }) * Math.sqrt(participants / (2 * rho)));
  const bits = wordBitsFor({
    fields,
    max_requests_per_router: limit,
    max_requests_per_pair: limit,
    max_participants: participants,
    noiseStdDevUnits,
  });
  const dimension = models.length * tasks.length * fields.length;
  return bits <= MAX_WORD_BITS && suites.some((suite) => suiteHasRoom(suite, dimension, bits, participants));
}

/** @throws UsageError if the sum of this many contributions could overflow */
export function checkWords(terms: SizeTerms, cluster: PairCluster, participants: number): void {
  if (fitsWords(terms, cluster, participants)) return;
  throw new UsageError(
    `the suites ${terms.suites.join(', ')} cannot add up ${participants} contributions with ` +
      `${cluster.layout.pairs.max_requests} requests per pair; sign a policy with a lower --requests-per-pair`,
  );
}

function estimateNodeBytes(signed: SignedPairs, keys: number): number | undefined {
  const quota = findPairQuota(signed);
  if (!quota) return undefined;
  const pairs = countPairs(signed);
  // The unlisted names have the places of one more pair.
  const places = (pairs + 1) * quota.places + (keys - pairs) * WATCHED_PAIR_QUOTA.places;
  return places * PEAK_ROWS_PER_PLACE * PLACE_BYTES;
}

/** `--every-s` sets both the period and the interval. Without it, rounds are further apart than the period. */
const inferInterval = ({ periods }: PairCluster): number =>
  periods && periods.min_ms !== DEFAULT_ROUND_PLAN.periodMs ? periods.min_ms : DEFAULT_ROUND_PLAN.intervalMs;

/** @throws UsageError if a round cannot contain all the routers */
export function estimateCapacity(terms: SizeTerms, cluster: PairCluster, load: Load): Capacity {
  const { models, tasks } = cluster.layout.pairs;
  const intervalMs = load.intervalMs ?? inferInterval(cluster);
  const routers = Math.max(load.routers, cluster.min_participants_per_group);
  const keys = models.length * tasks.length + load.plannedKeys.filter(isWatchKey).length;
  const bytes = estimateContributionBytes(terms, cluster, keys);
  const maxContributions = Math.floor(MAX_CONTRIBUTIONS_BYTES / bytes);
  if (maxContributions < routers)
    throw new UsageError(
      `a transcript can store ${maxContributions} contributions with ${pluralise(keys, 'pair')}, but the cluster has ${routers} routers; ` +
        'list fewer models or tasks',
    );
  checkWords(terms, cluster, routers);
  return {
    transcriptBytes: routers * bytes,
    dailyBytes: (routers * bytes * DAY_MS) / intervalMs,
    nodeBytes: estimateNodeBytes(cluster.layout.pairs, keys),
  };
}

/** Returns why a round cannot contain all the routers, with the remedy, or undefined if it can. */
export function findCapacityProblem(terms: SizeTerms, cluster: PairCluster, load: Load): string | undefined {
  try {
    estimateCapacity(terms, cluster, load);
    return undefined;
  } catch (error) {
    if (error instanceof UsageError) return error.message;
    throw error;
  }
}

export const chooseRetentionDays = ({ dailyBytes }: Capacity): number =>
  clamp(Math.floor(DISK_TARGET_BYTES / dailyBytes), MIN_RETENTION_DAYS, TRANSCRIPT_RETENTION_DAYS);

const formatBytes = (bytes: number): string =>
  bytes < 1e9 ? `${Number((bytes / 1e6).toPrecision(2))} MB` : `${Number((bytes / 1e9).toPrecision(2))} GB`;

export const describeDisk = (
  { transcriptBytes, dailyBytes, nodeBytes }: Capacity,
  days = TRANSCRIPT_RETENTION_DAYS,
): string =>
  `a transcript has about ${formatBytes(transcriptBytes)}, so the coordinator needs about ` +
  `${formatBytes(dailyBytes * days)} to retain them for ${pluralise(days, 'day')} (transcriptRetentionMs)` +
  (nodeBytes ? `; a busy node needs up to ${formatBytes(nodeBytes)} for its quotas` : '');
