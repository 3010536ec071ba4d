/** Draws the requests that routers with different volumes and favourite models count in one round. */
import { join } from 'node:path';
import { type Rows } from '@secagg/fixtures/noisy-round';
import { drawCount } from '@secagg/sandbox/regressions/traffic';
import { readObservations } from '@secagg/sandbox/observation-file';
import { sum } from '@secagg/sandbox/statistics';
import { type RewardObservation, splitSignalKey } from '@secagg/schema';
import { type DrawnRow, selectRows, shareRows } from '@secagg/schema/internal/layout/select-rows';
import { getPairLimit, ROWS_PER_NODE } from '@secagg/schema/internal/layout/signed-pairs';
import { joinKey } from '@secagg/schema/internal/signal/key';
import { gaussianFrom, type Uniform } from '@secagg/test-support/random';
import { readClientRounds } from '../regressions/recordings';
import { generateTraffic } from './heavy-tails';
import { type RecommendedRound } from './recommended-round';

export const SUCCESS_RATE = 0.97;
/** Every router's true mean. Scores are 0 or 1, which gives them the largest possible variance. */
export const GOOD_SHARE = 0.8;
/** Without quotas, a new node stores the rows of two full rounds, and a round uses two thirds of its store. */
const RETAINED_ROWS = Math.ceil((4 / 3) * ROWS_PER_NODE);
/** The standard deviation of the logarithm of a router's preference for a model. */
const MIX_SPREAD = 1.5;
const GENERATED_VOLUMES = { count: 3000, median: 80_000, spread: 2 };
/** A recorded round lasts six hours. */
const ROUNDS_PER_DAY = 4;

export interface TrafficSource {
  /** The requests of one router in one day. */
  readonly volumes: readonly number[];
  /** The latencies and costs of each kind of model, in ascending order of latency. */
  readonly profiles: readonly (readonly RewardObservation[])[];
}

function groupProfiles(rows: readonly RewardObservation[]): TrafficSource['profiles'] {
  const pairs = new Map<string, RewardObservation[]>();
  for (const row of rows) {
    const key = joinKey(row.model, row.task);
    if (!pairs.get(key)?.push(row)) pairs.set(key, [row]);
  }
  return [...pairs.values()].map((profile) => profile.sort((a, b) => (a.latency_s ?? 0) - (b.latency_s ?? 0)));
}

export async function readTrafficSource(directory: string): Promise<TrafficSource> {
  const days = new Map<string, number>();
  for (const { model, client, round, requests } of readClientRounds(directory)) {
    const day = JSON.stringify([model, client, Math.floor(round / ROUNDS_PER_DAY)]);
    if (requests > 0) days.set(day, (days.get(day) ?? 0) + requests);
  }
  const volumes = [...days.values()];
  if (volumes.length === 0) throw new Error(`${join(directory, 'clients.csv')}: no client has any requests`);
  const rows = await readObservations(join(directory, 'latencies.csv'));
  return { volumes, profiles: groupProfiles(rows) };
}

export function generateTrafficSource(random: Uniform): TrafficSource {
  const normal = gaussianFrom(random);
  const { count, median, spread } = GENERATED_VOLUMES;
  const volumes = Array.from({ length: count }, () => median * Math.exp(spread * normal()));
  return { volumes, profiles: groupProfiles(generateTraffic(random)) };
}

/** The requests that one router stores for one pair. */
export interface PairRequests {
  readonly counted: number;
  readonly uncounted: number;
}

/** Divides a router's volume among the pairs by Zipf's law, with a log-normal factor for each. */
export function divideVolume(volume: number, pairs: number, normal: () => number): number[] {
  const weights = Array.from({ length: pairs }, (_, pair) => Math.exp(MIX_SPREAD * normal()) / (pair + 1));
  return weights.map((weight) => (volume * weight) / sum(weights));
}

/**
 * Returns a function that divides a router's volume among the pairs, and returns the numbers of requests that the node
 * selects. Selection reads no values, so those are drawn afterwards.
 */
export function createSelector(
  { layout, quota }: RecommendedRound,
  random: Uniform,
): (volume: number) => PairRequests[] {
  const maxRequests = quota ? Infinity : ROWS_PER_NODE;
  const normal = gaussianFrom(random);
  // Further requests beyond a pair's limit would not change how many are selected.
  const candidates = layout.keys.map((key, pair) =>
    Array.from({ length: getPairLimit(layout, key) + 1 }, (_, id) => ({ id, key, pair, draw: id })),
  );
  return (volume) => {
    const reported = divideVolume(volume, layout.keys.length, normal).map((mean) => drawCount(mean, random));
    const retained = quota ? reported.map((count) => Math.min(count, quota.quota)) : shareRows(reported, RETAINED_ROWS);
    const offered = candidates.map((rows, k) => rows.slice(0, retained[k]));
    const rows = new Array<DrawnRow & { pair: number }>().concat(...offered);
    const counts = layout.keys.map(() => 0);
    for (const { pair } of selectRows(layout, rows, { maxRequests }).selected) counts[pair]++;
    return counts.map((counted, k) => ({ counted, uncounted: retained[k] - counted }));
  };
}

/** Resamples a profile with new outcomes, and without scores. The rows retain its order. */
export function drawRequests(key: string, profile: readonly RewardObservation[], count: number, random: Uniform): Rows {
  const { model, task } = splitSignalKey(key);
  const tallies = new Uint32Array(2 * profile.length);
  for (let i = 0; i < count; i++)
    tallies[2 * Math.floor(random() * profile.length) + Number(random() < SUCCESS_RATE)]++;
  const rows: Rows[number][] = [];
  tallies.forEach((tally, i) => {
    if (tally === 0) return;
    const { latency_s, cost_usd, tokens, output_tokens } = profile[Math.floor(i / 2)];
    rows.push([{ model, task, success: i % 2 === 1, latency_s, cost_usd, tokens, output_tokens }, tally]);
  });
  return rows;
}
