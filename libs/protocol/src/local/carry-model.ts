/**
 * Extends the model of a round (round-model.ts) to consecutive rounds, in which routers carry totals. It uses the
 * coordinator's schedule and a node's rules. Every router takes part in every round.
 */
import { type RandomBytes, type RoundNumber } from '@secagg/schema';
import {
  carryTotals,
  omitSpentValues,
  type RetainedTotals,
  splitTotals,
} from '@secagg/schema/internal/layout/carried-totals';
import { layoutDimension } from '@secagg/schema/internal/layout/layout';
import { type PoolableRound } from '@secagg/schema/internal/layout/pool-rounds';
import { listSpentValues } from '@secagg/schema/internal/layout/spans';
import { type Carried } from '@secagg/schema/internal/messages/carried';
import { advanceSchedule, planCarried, type SpanSchedule } from '../core/round/span-schedule';
import { addFleetNoise, type ModelledRound, openSums } from './round-model';

/** The vector of one or more routers that have the same requests. */
export interface ModelledVector {
  readonly vector: Float64Array;
  readonly routers: number;
}

export interface ModelledOutcome {
  /** The sums of what the routers sent, without noise. */
  readonly exact: Float64Array;
  readonly published: PoolableRound;
  readonly carried: Carried | undefined;
}

const EVERY_ROUTER = { retained: new Map([['all', { has: () => true }]]), quorum: 1 };

/** The engine optimises this loop much sooner in a function of its own. */
function addMultiple(sums: Float64Array, vector: Float64Array, factor: number): void {
  for (let i = 0; i < sums.length; i++) sums[i] += factor * vector[i];
}

export class RoundSeries {
  private round = 0;
  private schedule: SpanSchedule | undefined;
  /** For each round that can still be carried, the totals of each vector. */
  private readonly retained = new Map<number, readonly RetainedTotals[]>();

  constructor(
    private readonly terms: ModelledRound,
    private readonly random: RandomBytes,
  ) {}

  /** @param vectors the period's data, with the same routers at each position in every call */
  run(startMs: number, endMs: number, vectors: readonly ModelledVector[]): ModelledOutcome {
    const { terms } = this;
    const { layout } = terms;
    const carried = planCarried(this.schedule, { layout, startMs, nowMs: endMs }, EVERY_ROUTER);
    const config = { ...terms, carried, round: ++this.round as RoundNumber, start_ms: startMs, round_time_ms: endMs };
    const exact = new Float64Array(layoutDimension(layout));
    for (const [index, { vector, routers }] of vectors.entries()) {
      const sent = carried ? vector.slice() : vector;
      const carrier = { router: 'all', getRetained: (round: number) => this.retained.get(round)?.[index] };
      carryTotals(config, sent, { totals: vector, isRounded: false }, carrier);
      addMultiple(exact, sent, routers);
    }
    const published = openSums(terms, addFleetNoise(terms, exact, this.random));

    const sums = Float64Array.from(published.source.sums);
    this.schedule = advanceSchedule(this.schedule, config, terms.routers, sums);
    if (this.schedule) {
      // The schedule never names the values that a node would now delete from its earlier rounds.
      const spent = listSpentValues(config, sums);
      const split = ({ vector }: ModelledVector): RetainedTotals =>
        omitSpentValues(splitTotals(layout, startMs, { totals: vector, isRounded: false }), spent);
      this.retained.set(config.round, vectors.map(split));
      for (const round of this.retained.keys()) if (round < this.schedule.rounds[0].round) this.retained.delete(round);
    }
    return { exact, published, carried };
  }
}
