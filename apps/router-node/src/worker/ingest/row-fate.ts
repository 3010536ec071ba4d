/**
 * Decides whether a reported request receives a row that a round can use. The decision depends on the report's names,
 * ranking id, time and retry mark, and on a secret draw. It never depends on the request's success, latency, cost or score.
 */
import { type ReportedRow } from '@secagg/gateway-formats/rows';
import { type RewardObservation, signalKey } from '@secagg/schema';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import { type Outcome } from '../../store/observations/claims/outcomes';
import { type KnownNames } from '../../store/observations/links/known-names';
import { type ObservationTables } from '../../store/observations/observation-tables';
import { readServedColumns, type ServedColumns } from '../../store/observations/rows/served-keys';

/** The outcomes of the requests that are excluded when they arrive. */
export type ExclusionReason = Extract<Outcome, 'later_attempt' | 'routed' | 'stale' | 'unverified_mark'>;

/** The report describes no new request, so the node only mentions it in the response. */
interface Ignored {
  readonly kind: 'ignored';
  readonly reason: 'duplicate' | 'reserved_name';
}

/** The request counts in the node's own statistics, but may not enter a round. */
interface Excluded {
  readonly kind: 'excluded';
  readonly reason: ExclusionReason;
}

/** The request could have entered a round, but the store is full and its draw is too high. */
interface SampledOut {
  readonly kind: 'sampled_out';
  /** The key under which the sample counts the request. */
  readonly sampleKey: string;
}

/** The request receives a row, which waits for a round. */
interface Stored {
  readonly kind: 'stored';
  readonly draw: number;
  readonly served: ServedColumns;
}

export type RequestFate = Excluded | SampledOut | Stored;
export type Fate = Ignored | RequestFate;

type FateTables = Pick<ObservationTables, 'observations' | 'periods' | 'sample' | 'trial'>;

interface FateContext {
  readonly tables: FateTables;
  readonly names: Pick<KnownNames, 'linkIfDuplicate'>;
  readonly nowMs: number;
}

/**
 * Call this once per report, because it links a duplicate to its request and uses up a ranking id.
 * @param key the report's model–task pair
 */
export function decideFate(row: ReportedRow, key: string, { tables, names, nowMs }: FateContext): Fate {
  const { ids, observation } = row;
  if (ids && names.linkIfDuplicate(ids, observation.quality)) return { kind: 'ignored', reason: 'duplicate' };
  if (isWatchKey(key)) return { kind: 'ignored', reason: 'reserved_name' };
  // A retry has a new ranking id, which could otherwise admit its call to the trial a second time.
  if (row.isClientRetry) return { kind: 'excluded', reason: 'later_attempt' };

  const draw = isRouted(row) ? admitToTrial(tables, observation, nowMs) : tables.observations.draw();
  if (draw === undefined) return { kind: 'excluded', reason: explainRankingId(row) };
  if (tables.periods.isStale(row.endedAtMs, nowMs)) return { kind: 'excluded', reason: 'stale' };

  const served = readServedColumns(row);
  const sampleKey = served.servedKey ?? key;
  if (!tables.sample.sampler.admits(sampleKey, draw)) return { kind: 'sampled_out', sampleKey };
  return { kind: 'stored', draw, served };
}

/** Private state chose the model of a routed request, so the request may enter a round only as part of the trial. */
export const isRouted = ({ observation }: ReportedRow): boolean => observation.ranking_id !== undefined;

/** Returns why a ranking id keeps a request out of rounds. An unverified call tag acts as a ranking id. */
export const explainRankingId = ({ hasUnverifiedTag }: ReportedRow): ExclusionReason =>
  hasUnverifiedTag ? 'unverified_mark' : 'routed';

/** Uses up the ranking id of a routed request. Returns the row's draw, or undefined if it is not in the trial. */
export function admitToTrial(
  { trial }: Pick<FateTables, 'trial'>,
  { model, task, ranking_id: rankingId = '' }: RewardObservation,
  nowMs: number,
): number | undefined {
  return isWatchKey(signalKey(model, task)) ? undefined : trial.admit(rankingId, model, nowMs);
}
