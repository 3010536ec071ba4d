import { splitSignalKey } from '@secagg/schema';
import { decodeSums } from '@secagg/schema/internal/layout/decode';
import { type SignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { type RegressionReport, regressionReportSchema } from '@secagg/schema/internal/regression-report';
import { joinKey } from '@secagg/schema/internal/signal/key';
import { buildWatchKeys } from '@secagg/schema/internal/signal/watch-keys';
import { type FieldOptions } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { gaussianFrom, hashSeed, uniform } from '@secagg/test-support/random';
import { buildRegressionReport } from '../src/report';
import { type RoundSummary, summariseRound } from '../src/summary';
import { RETAINED_ROUNDS, trackRegressions } from '../src/track';
import { createLayout, createSignedRoundLayout, planShareVariance, type Rows, sumRows } from './noisy-sums';

interface RoundOptions {
  readonly extraKeys?: readonly string[];
  readonly fields?: FieldOptions;
  readonly signed?: SignedLayout;
  readonly isExact?: boolean;
  /** Passes on only the published values, as a robust round does. */
  readonly isRobust?: boolean;
  readonly drawnEpsilon?: number;
  readonly hours?: number;
  readonly participants?: number;
}

export function createRequests(key: string, { count = 5000, success = 0.9, quality = 0.7, latency = 4 } = {}): Rows {
  const row = { ...splitSignalKey(key), quality, latency_s: latency };
  const successes = Math.round(count * success);
  return [
    [{ ...row, success: true }, successes],
    [{ ...row, success: false }, count - successes],
  ];
}

/** @param lead the net win rate of the model that sorts first */
export const createPair = (first: string, second: string, lead = 0): Rows =>
  createRequests(buildWatchKeys([first, second])[0], { success: 1, quality: (1 + lead) / 2 });

const store = <T>(value: T): T => JSON.parse(JSON.stringify(value)) as T;
const HEADER = { aggregation_round: 1, cluster_hash: 'ab'.repeat(16), timestamp: '', participant_count: 6 };

/** The rounds of six routers with seeded noise, stored and pruned as a service does. */
export class History {
  readonly rounds: RoundSummary[] = [];
  private state = trackRegressions([]);
  private readonly gaussian: () => number;

  constructor(seed = 'history') {
    this.gaussian = gaussianFrom(uniform(hashSeed(seed)));
  }

  add(count: number, rows: Rows, options: RoundOptions = {}): this {
    const { extraKeys = [], fields, isExact, isRobust, drawnEpsilon, hours = 24, participants = 6 } = options;
    const keys = new Set([...extraKeys, ...rows.map(([{ model, task }]) => joinKey(model, task))]);
    const layout = options.signed
      ? createSignedRoundLayout([...keys], options.signed)
      : createLayout([...keys], fields);
    const noiseVariance = isExact ? 0 : 6 * planShareVariance(layout, 5);
    for (let i = 0; i < count; i++) {
      const round = this.rounds.length + 1;
      const sums = sumRows(layout, rows, noiseVariance, this.gaussian);
      const source = isRobust
        ? { kind: 'result' as const, ...decodeSums(layout, sums, { noiseVariance, header: HEADER }) }
        : { kind: 'sums' as const, sums, noiseVariance };
      const timeMs = round * hours * HOUR_MS;
      this.rounds.push(store(summariseRound({ round, timeMs, participants, layout, source, drawnEpsilon })));
      this.state = store(trackRegressions(this.rounds.slice(-RETAINED_ROUNDS), this.state));
    }
    return this;
  }

  get report(): RegressionReport {
    return regressionReportSchema.parse(buildRegressionReport(this.rounds.slice(-RETAINED_ROUNDS), this.state));
  }
}
