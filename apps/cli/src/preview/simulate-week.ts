/** Passes the logs through the rounds of one week, and through the earlier rounds whose totals those carry. */
import { type ModelledOutcome, type ModelledVector, RoundSeries } from '@secagg/protocol/internal/local/carry-model';
import { serveRounds } from '@secagg/protocol/internal/local/round-model';
import { type DecodedSums } from '@secagg/schema';
import { layoutDimension } from '@secagg/schema/internal/layout/layout';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { createFixedRandom } from './draws';
import { type FleetPlan } from './fleet-plan';
import { GroupedCalls } from './group-calls';
import { followPair, type LoggedRound, type PairTraffic } from './pair-traffic';
import { divideEvenly, type RouterLog } from './read-logs';
import { findLimits, sumPair } from './sum-pair';
import { planWeek, startAtCarryingRound, type Timeline, type Week } from './timeline';

/** The simulated time of the latest round. It is the first round of a week, so every value has just been tried again. */
const LAST_ROUND_MS = 100 * 7 * DAY_MS;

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
  const week = planWeek(timeline, terms.intervalMs, plan.pairs.carry === true);
  const sources = divideEvenly(terms.routers, logs.length).map((routers, file) => ({
    calls: new GroupedCalls(logs[file], plan, week),
    routers,
  }));
  const summed = Array.from({ length: week.loggedRounds }, (_, round) => {
    onRound(round, week.loggedRounds);
    return sumRound({ plan, week, sources }, round, maxSamples);
  });
  const logged = startAtCarryingRound(summed, week);

  const series = new RoundSeries(terms, createFixedRandom());
  const outcomes: ModelledOutcome[] = [];
  for (let round = week.simulatedRounds - 1; round >= 0; round--) {
    const endMs = LAST_ROUND_MS - round * week.periodMs;
    const outcome = series.run(endMs - week.periodMs, endMs, logged[round % logged.length].vectors);
    if (round < week.rounds) outcomes.unshift(outcome);
  }
  const traffic = terms.layout.keys.map((_, pair) => followPair(terms.layout, pair, outcomes, logged));
  const published = outcomes.map((outcome) => outcome.published);
  return { plan, week, sources, traffic, result: serveRounds(terms, published) };
}

/** Returns the routers' vectors of a round, and the numbers of each pair's requests. */
function sumRound(
  { plan, week, sources }: Pick<SimulatedWeek, 'plan' | 'week' | 'sources'>,
  round: number,
  maxSamples: number,
): LoggedRound & { readonly vectors: ModelledVector[] } {
  const { layout } = plan.rounds;
  const totals = layout.keys.map(() => ({ requests: 0, counted: 0 }));
  let stream = round * layout.keys.length * plan.rounds.routers;
  const vectors = sources.flatMap(({ calls, routers }) => {
    const samples = divideEvenly(routers, Math.min(routers, maxSamples)).map((weight) => ({
      vector: new Float64Array(layoutDimension(layout)),
      routers: weight,
    }));
    const counts = layout.keys.map((_, pair) => Math.round(week.repeats * calls.list(pair, round, round + 1).length));
    for (const [pair, limits] of findLimits(plan.pairs, counts).entries()) {
      if (counts[pair] === 0) continue;
      const pairCalls = { table: calls.log.calls, rows: calls.list(pair, round, round + 1), count: counts[pair] };
      let sum = sumPair(layout, pairCalls, limits, stream++);
      for (const [sample, { vector }] of samples.entries()) {
        if (sample > 0 && sum.isSample) sum = sumPair(layout, pairCalls, limits, stream++);
        vector.set(sum.vector, pair * layout.fields.length);
      }
      totals[pair].requests += routers * counts[pair];
      totals[pair].counted += routers * sum.counted;
    }
    return samples;
  });
  return { vectors, totals };
}
