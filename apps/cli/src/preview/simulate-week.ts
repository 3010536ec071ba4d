/** Passes the logs through the rounds of one week, and records what becomes of each pair's requests. */
import { addFleetNoise, openSums, serveRounds } from '@secagg/protocol/internal';
import { type DecodedSums } from '@secagg/schema';
import { isClosed, layoutDimension, listClosedMeasures, type PoolableRound } from '@secagg/schema/internal';
import { createFixedRandom } from './draws';
import { type FleetPlan } from './fleet-plan';
import { GroupedCalls } from './group-calls';
import { divideEvenly, type RouterLog } from './read-logs';
import { findLimits, sumPair } from './sum-pair';
import { planWeek, type Timeline, type Week } from './timeline';

/** The requests of the whole fleet for one listed pair. */
export interface PairTraffic {
  readonly key: string;
  requests: number;
  /** The requests of the rounds that decrypt the pair. */
  decrypted: number;
  /** The part of `decrypted` that is within the routers' limits. */
  counted: number;
  openRounds: number;
  /** One entry for each measure that an open round leaves encrypted, with that round's requests. */
  readonly closedMeasures: { readonly measure: string; readonly requests: number }[];
  /** The most requests that count towards the minimum per pair in any round. */
  presence: number;
}

export interface SimulatedWeek {
  readonly plan: FleetPlan;
  readonly week: Week;
  /** Each log's calls, and the number of routers for which it stands. */
  readonly sources: readonly { readonly calls: GroupedCalls; readonly routers: number }[];
  /** In the order of the layout's keys. */
  readonly traffic: readonly PairTraffic[];
  /** The result that members would read. */
  readonly result: DecodedSums;
}

interface SimulationOptions {
  /**
   * The most samples to draw from one log. Routers beyond this number repeat a sample, which saves time and does not
   * change the published pairs, but makes the values less accurate than their intervals state.
   */
  readonly maxSamples: number;
  readonly onRound: (done: number, rounds: number) => void;
}

export function simulateWeek(
  logs: readonly RouterLog[],
  timeline: Timeline,
  plan: FleetPlan,
  { maxSamples, onRound }: SimulationOptions,
): SimulatedWeek {
  const { rounds: terms } = plan;
  const week = planWeek(timeline, terms.intervalMs);
  const sources = divideEvenly(terms.routers, logs.length).map((routers, file) => ({
    calls: new GroupedCalls(logs[file], plan, week),
    routers,
  }));
  const traffic = terms.layout.keys.map((key): PairTraffic => ({
    key,
    requests: 0,
    decrypted: 0,
    counted: 0,
    openRounds: 0,
    closedMeasures: [],
    presence: 0,
  }));
  const random = createFixedRandom();
  const opened: PoolableRound[] = [];
  for (let round = 0; round < week.rounds; round++) {
    onRound(round, week.rounds);
    const { sums, totals } = sumRound({ plan, week, sources }, round, maxSamples);
    const published = openSums(terms, addFleetNoise(terms, sums, random));
    opened.push(published);
    for (const [pair, { requests, counted, presence }] of totals.entries()) {
      traffic[pair].requests += requests;
      traffic[pair].presence = Math.max(traffic[pair].presence, presence);
      if (isClosed(terms.layout, published.source.sums, pair)) continue;
      traffic[pair].openRounds++;
      traffic[pair].decrypted += requests;
      traffic[pair].counted += counted;
      for (const measure of listClosedMeasures(terms.layout, published.source.sums, pair))
        traffic[pair].closedMeasures.push({ measure, requests });
    }
  }
  return { plan, week, sources, traffic, result: serveRounds(terms, opened) };
}

/** Returns the exact sums of a round, and the numbers of each pair's requests. */
function sumRound(
  { plan, week, sources }: Pick<SimulatedWeek, 'plan' | 'week' | 'sources'>,
  round: number,
  maxSamples: number,
): { sums: Float64Array; totals: Record<'requests' | 'counted' | 'presence', number>[] } {
  const { layout } = plan.rounds;
  const sums = new Float64Array(layoutDimension(layout));
  const totals = layout.keys.map(() => ({ requests: 0, counted: 0, presence: 0 }));
  let stream = round * layout.keys.length * plan.rounds.routers;
  for (const { calls, routers } of sources) {
    const counts = layout.keys.map((_, pair) => Math.round(week.repeats * calls.list(pair, round).length));
    for (const [pair, limits] of findLimits(plan.pairs, counts).entries()) {
      if (counts[pair] === 0) continue;
      const pairCalls = { table: calls.log.calls, rows: calls.list(pair, round), count: counts[pair] };
      let sum = sumPair(layout, pairCalls, limits, stream++);
      const weights = divideEvenly(routers, sum.isSample ? Math.min(routers, maxSamples) : 1);
      for (const [sample, weight] of weights.entries()) {
        if (sample > 0) sum = sumPair(layout, pairCalls, limits, stream++);
        for (const [field, units] of sum.vector.entries()) sums[pair * layout.fields.length + field] += weight * units;
      }
      totals[pair].requests += routers * counts[pair];
      totals[pair].counted += routers * sum.counted;
      totals[pair].presence += routers * Math.min(sum.counted, layout.pair_minimum?.requests ?? Infinity);
    }
  }
  return { sums, totals };
}
