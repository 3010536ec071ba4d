/**
 * Selects the data that a node contributes to a round (docs/design/protocol.md,
 * "Layout: from observations to integers").
 */
import { type Condition } from '@secagg/conditions/condition';
import { createRoundMatcher } from '@secagg/gateway-formats/pair-matcher';
import { systemRandom } from '@secagg/host/identity-file';
import { type AnnouncedRound } from '@secagg/protocol/internal/core/round/verified-round';
import { type RoundConfig } from '@secagg/schema';
import { type PeriodTotals } from '@secagg/schema/internal/layout/carried-totals';
import { sumRequestTotals } from '@secagg/schema/internal/layout/encode-totals';
import { limitPresence } from '@secagg/schema/internal/layout/presence';
import { addExtraScores } from '@secagg/schema/internal/layout/select-scores';
import { encodeAndReport, selectPairs } from '@secagg/schema/internal/layout/signal-report';
import { encodeVector, getVectorShape, type VectorLayout } from '@secagg/schema/internal/layout/vector';
import { addTotals, sumPairs } from '@secagg/schema/internal/signal/totals';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import { type ObservationTables } from '../../store/observations/observation-tables';
import { type ExpiredCounts } from '../../store/observations/claims/periods';
import { type QuotaSampler } from '../../store/observations/sample/quota-sampler';
import { type Reservoir } from '../../store/observations/sample/reservoir';
import { countClaimedRows } from './count-claimed';
import { PlaceReader, type Steps } from './read-places';
import { type RowLimits, type Sample, samplePairs } from './sample-pairs';
import { RowSum } from './sum-rows';
import { readUncountedScores } from './uncounted-scores';

export interface ChosenData {
  /** One integer for each coordinate, in the units of the layout. All zeros if there is no data. */
  readonly vector: Float64Array;
  /** The totals of signals before they were scaled to the limits. Observations are never scaled. */
  readonly unscaled?: PeriodTotals;
  /** The most observations that the node counts for a signed pair with a quota, after its owner's limits. */
  readonly pairLimit?: number;
  /** The number of observations. In a vector round, 1 if a submitted vector is used and otherwise 0. */
  readonly observations: number;
  /** The number of requests in the listed pairs of signals. Undefined unless the round uses signals. */
  readonly signalRequests?: number;
  /** In a round with a period, the claimed requests that the round cannot use. They expire if it is published. */
  readonly expired?: Partial<ExpiredCounts>;
  /** Describes limits that affected the selection. */
  readonly warnings?: readonly Condition[];
  /** Claims the data for the round, in the caller's transaction. */
  take(roundKey: string): void;
  /**
   * Present if the rows are read only after they have been claimed. The vector is then empty, and the counts are
   * estimates. The result replaces them, and its `take` completes the claim.
   */
  readonly read?: (roundKey: string, estimate: ChosenData) => Steps<ChosenData>;
}

export interface SelectionLimits extends Omit<RowLimits, 'retainedRows'> {
  /** The lowest `after` of a submitted vector that a vector round may use. */
  readonly minVectorAfter?: number | undefined;
  readonly nowMs: number;
}

type Tables = Pick<
  ObservationTables,
  | 'observations'
  | 'localSignal'
  | 'localVector'
  | 'claims'
  | 'features'
  | 'trial'
  | 'periods'
  | 'buckets'
  | 'sample'
  | 'discards'
>;

/**
 * Selects a uniform random sample of the waiting observations whose keys the round lists. The selection depends on the
 * rows' secret draws, keys and requesters, and never on their values. With `scoresPerPair`, a pair can also use the
 * scores of rows outside that sample. A waiting local signal is used instead of observations.
 */
export function chooseData(
  tables: Tables,
  { config }: Pick<AnnouncedRound, 'config'>,
  rules: SelectionLimits,
): ChosenData {
  const { layout } = config;
  if (layout.vector) return chooseVector(tables, layout.vector, config.round, rules);
  // Histograms need each request's own values.
  const takesSignals = layout.input !== 'requests';
  if (config.start_ms !== undefined) return choosePeriod(tables, config, config.start_ms, takesSignals, rules);
  if (takesSignals && tables.localSignal.hasData(layout)) return chooseSignals(tables, config, rules.nowMs);
  return chooseObservations(tables, config, rules);
}

/** Uses only what has arrived since `startMs`, but claims everything, so that no backlog remains for a later round. */
function choosePeriod(
  tables: Tables,
  config: RoundConfig,
  startMs: number,
  takesSignals: boolean,
  rules: SelectionLimits,
): ChosenData {
  const { localSignal, claims, observations, periods } = tables;
  periods.checkUnclaimed(config);
  const { totals, earlier } = localSignal.sumPeriod(startMs);
  if (!totals || !takesSignals) {
    const data = chooseObservations(tables, config, rules);
    const missed = earlier + (data.expired?.missed_period ?? 0);
    return {
      ...data,
      expired: { ...data.expired, missed_period: missed, displaced: totals ? sumPairs(totals, 'requests') : 0 },
      take: (roundKey) => {
        data.take(roundKey);
        localSignal.takeAll(roundKey);
      },
    };
  }
  const matched = addTotals([totals], createRoundMatcher(config.layout));
  const { vector, report } = encodeAndReport(config, matched, systemRandom);
  const range = claims.findUnclaimedRange();
  const rows = observations.waiting.countByPeriod(range.after, startMs);
  const unlisted = sumPairs(selectPairs(matched, config.layout, false), 'requests');
  const listed = selectPairs(matched, config.layout, true);
  return {
    vector,
    unscaled: { totals: sumRequestTotals(config.layout, listed), isRounded: listed.bounds.rounded !== undefined },
    observations: 0,
    signalRequests: report.requests - unlisted,
    expired: { missed_period: earlier + rows.earlier, unlisted, displaced: rows.current },
    take: (roundKey) => {
      claims.put({ roundKey, observations: 0 }, { ...range, keys: null });
      tables.trial.claim(roundKey, rules.nowMs);
      localSignal.takeAll(roundKey);
      localSignal.records.putRound(roundKey, report, rules.nowMs);
    },
  };
}

function chooseObservations(tables: Tables, config: RoundConfig, rules: SelectionLimits): ChosenData {
  const { layout, start_ms: startMs } = config;
  // A period counts comparisons only if they were drawn under the published round at its start, because other nodes
  // may have drawn under other terms.
  const takesComparisons = startMs === undefined || startMs === tables.periods.publishedMs;
  const keys = takesComparisons ? layout.keys : layout.keys.filter((key) => !isWatchKey(key));
  const { sampler } = tables.sample;
  return sampler.quota
    ? chooseFromPlaces(tables, sampler, config, { ...rules, keys })
    : chooseFromReservoir(tables, sampler, config, { ...rules, keys });
}

/** `keys` are those that the round counts. */
type RowRules = SelectionLimits & { readonly keys: readonly string[] };

/** Claims every row, because a row that this round cannot use can enter no later round either. */
function chooseFromPlaces(tables: Tables, sampler: QuotaSampler, config: RoundConfig, rules: RowRules): ChosenData {
  const { claims, features, observations, trial } = tables;
  const { earlier, listed, unlisted, allowed } = countClaimedRows(tables, sampler, config, rules.keys);
  return {
    vector: new Float64Array(),
    observations: allowed,
    expired: { missed_period: earlier, unlisted, unsampled: listed - allowed },
    take: (roundKey) => {
      claims.put({ roundKey, observations: allowed }, { ...claims.findUnclaimedRange(), keys: null });
      trial.claim(roundKey, rules.nowMs);
    },
    *read(roundKey, estimate) {
      const reader = new PlaceReader(observations, sampler, config, { ...rules, roundKey });
      const { sum, selected, warnings } = yield* reader.read();
      return {
        vector: sum.vector,
        pairLimit: sampler.quota.requests,
        observations: sum.rows,
        warnings,
        expired: { ...estimate.expired, unsampled: listed - selected },
        take: () => {
          claims.setCounts({ roundKey, observations: sum.rows }, sum.comparisons);
          features.notify({ kind: 'contributed', roundKey, vector: sum.vector.slice(), nowMs: rules.nowMs });
        },
      };
    },
  };
}

function chooseFromReservoir(tables: Tables, reservoir: Reservoir, config: RoundConfig, rules: RowRules): ChosenData {
  const { layout, start_ms: startMs } = config;
  const { retainedRows } = reservoir;
  const range = tables.claims.findUnclaimedRange();
  const selected = samplePairs(tables, config, rules.keys, range.after, { ...rules, retainedRows });
  const { ids, counts, warning, claimed = layout.keys, leftovers = [], uncounted } = selected;
  const { vector, rows, comparisons } = sumObservations(tables, config, selected);
  if (uncounted)
    addExtraScores(layout, vector, readUncountedScores(tables.observations, uncounted), rules.scoresPerPair ?? 0);
  limitPresence(layout, vector);
  const warnings = warning ? [warning] : [];
  const own = vector.slice();
  return {
    vector,
    observations: rows,
    warnings,
    expired: counts && {
      missed_period: counts.earlier,
      unlisted: counts.unlisted,
      unsampled: counts.listed - ids.length,
    },
    take: (roundKey) => {
      tables.discards.evict(leftovers);
      tables.claims.put(
        { roundKey, observations: rows },
        { ...range, keys: startMs === undefined ? claimed : null, comparisons },
      );
      tables.trial.claim(roundKey, rules.nowMs);
      tables.features.notify({ kind: 'contributed', roundKey, vector: own, nowMs: rules.nowMs });
    },
  };
}

function chooseSignals({ localSignal, claims }: Tables, config: RoundConfig, nowMs: number): ChosenData {
  const totals = addTotals([localSignal.sumWaiting(config.layout)], createRoundMatcher(config.layout));
  const { vector, report } = encodeAndReport(config, totals, systemRandom);
  return {
    vector,
    observations: 0,
    signalRequests: sumPairs(selectPairs(totals, config.layout, true), 'requests'),
    take: (roundKey) => {
      claims.put({ roundKey, observations: 0 });
      localSignal.take(roundKey, config.layout, report, nowMs);
    },
  };
}

/** Without a suitable vector, the node contributes zeros, so that its participation does not reveal whether it has one. */
function chooseVector(tables: Tables, layout: VectorLayout, round: number, rules: SelectionLimits): ChosenData {
  // The coordinator chooses the bound, and a smaller one than the trainer used would mean too little noise.
  const exampleBound = layout.max_examples === undefined ? undefined : getVectorShape(layout).l2Bound;
  const waiting = tables.localVector.waiting(rules.minVectorAfter ?? 0, round, exampleBound);
  // The cluster's length may have changed since the vector was submitted.
  const values = waiting?.length === layout.length ? waiting : undefined;
  return {
    vector: values ? encodeVector(layout, values) : new Float64Array(layout.length),
    observations: values ? 1 : 0,
    take: (roundKey) => {
      tables.claims.put({ roundKey, observations: 0 });
      if (values) tables.localVector.take(roundKey);
    },
  };
}

function sumObservations({ observations }: Tables, config: RoundConfig, { ids, names }: Sample): RowSum {
  const sum = new RowSum(config);
  sum.add(observations.read(ids, names));
  return sum;
}
