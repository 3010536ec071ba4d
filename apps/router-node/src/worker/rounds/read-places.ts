/**
 * Selects and adds up the rows of a round with quotas (docs/design/privacy-analysis.md, "Quotas"). The round has already
 * claimed them, so nothing changes them between the steps. It reads one pair at a time, which bounds the memory.
 */
import { type Condition } from '@secagg/conditions/condition';
import { type RoundConfig, splitSignalKey } from '@secagg/schema';
import { findScoreLimit } from '@secagg/schema/internal/layout/fields';
import { limitPresence } from '@secagg/schema/internal/layout/presence';
import { selectLowest } from '@secagg/schema/internal/layout/select-rows';
import { addExtraScores, removeExcessScores, type ScoredRow } from '@secagg/schema/internal/layout/select-scores';
import { getPairLimit } from '@secagg/schema/internal/layout/signed-pairs';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import { nodeLimitReached, quotaDepleted, scoresLimited } from '../../conditions/limit-conditions';
import { MIN_TRIAL_DRAW } from '../../store/observations/sample/draws';
import { CHUNK, type ObservationTable } from '../../store/observations/rows/observations';
import { type PlacedRow, type QuotaSampler } from '../../store/observations/sample/quota-sampler';
import { RequesterLimit } from './requester-limit';
import { RowSum } from './sum-rows';
import { readUncountedScores } from './uncounted-scores';

/** A computation that yields whenever other jobs may run. */
export type Steps<Result> = Generator<undefined, Result, undefined>;

export interface PlaceRules {
  readonly roundKey: string;
  /** The keys that the round counts. */
  readonly keys: readonly string[];
  readonly requestsPerRequester: number;
  readonly scoresPerPair?: number | undefined;
}

export interface ReadRows {
  readonly sum: RowSum;
  /** The number of counted rows, including the comparisons that have no verdict. */
  readonly selected: number;
  readonly warnings: readonly Condition[];
}

function* splitRows(rows: readonly PlacedRow[]): Generator<readonly PlacedRow[]> {
  for (let at = 0; at < rows.length; at += CHUNK) yield rows.slice(at, at + CHUNK);
}

export class PlaceReader {
  private readonly sum: RowSum;
  private selected = 0;
  /** The rows that only the node's own limits have excluded. */
  private overNodeLimit = 0;
  /** The scores of counted rows that the signed limit has excluded. */
  private excessScores = 0;
  private readonly depletedPairs = new Set<string>();

  constructor(
    private readonly observations: Pick<ObservationTable, 'read'>,
    private readonly sampler: QuotaSampler,
    private readonly config: RoundConfig,
    private readonly rules: PlaceRules,
  ) {
    this.sum = new RowSum(config);
  }

  *read(): Steps<ReadRows> {
    const isWithinRequesterLimit = yield* this.applyRequesterLimit();
    for (const key of this.rules.keys) {
      yield* this.addPair(key, this.listCandidates(key).filter(isWithinRequesterLimit));
      yield;
    }
    limitPresence(this.config.layout, this.sum.vector);
    return { sum: this.sum, selected: this.selected, warnings: this.listWarnings() };
  }

  /** The period applies after the quota, because the coordinator chooses it when the store has already sampled. */
  private listCandidates(key: string): PlacedRow[] {
    const { rows, isDepleted } = this.sampler.select({ claim: this.rules.roundKey, pair: key });
    if (isDepleted) this.depletedPairs.add(key);
    const { start_ms: startMs = -Infinity } = this.config;
    // Releases before 0.5 accepted requests under the reserved keys, and those must not count as verdicts.
    const drawBound = isWatchKey(key) ? MIN_TRIAL_DRAW : Infinity;
    return rows.filter(({ atMs, draw }) => atMs >= startMs && draw < drawBound);
  }

  /** This is the only limit that spans pairs, so it needs a pass of its own. */
  private *applyRequesterLimit(): Steps<(row: PlacedRow) => boolean> {
    const { keys, requestsPerRequester } = this.rules;
    if (requestsPerRequester >= Number.MAX_SAFE_INTEGER) return () => true;
    const limit = new RequesterLimit(requestsPerRequester);
    for (const key of keys) {
      limit.add(this.listCandidates(key));
      yield;
    }
    return limit.createFilter();
  }

  private *addPair(key: string, candidates: readonly PlacedRow[]): Steps<void> {
    const { layout } = this.config;
    const counted = selectLowest(candidates, this.sampler.getLimits(key).requests);
    this.selected += counted.length;
    this.overNodeLimit += Math.min(candidates.length, getPairLimit(layout, key)) - counted.length;
    yield* this.addCounted(key, counted);

    const { scoresPerPair } = this.rules;
    if (!scoresPerPair || isWatchKey(key) || counted.length === candidates.length) return;
    const countedIds = new Set(counted.map(({ id }) => id));
    const scored: ScoredRow[] = [];
    for (const rows of splitRows(candidates.filter(({ id }) => !countedIds.has(id)))) {
      scored.push(...readUncountedScores(this.observations, rows));
      yield;
    }
    addExtraScores(layout, this.sum.vector, scored, scoresPerPair);
  }

  private *addCounted(key: string, counted: readonly PlacedRow[]): Steps<void> {
    const pair = splitSignalKey(key);
    const scored: ScoredRow[] = [];
    for (const chunk of splitRows(counted)) {
      // The table returns the rows in ascending order of ids.
      const rows = chunk.toSorted((a, b) => a.id - b.id);
      const names = new Map(rows.map(({ id }) => [id, pair]));
      const observations = [...this.observations.read([...names.keys()], names)];
      this.sum.add(observations);
      for (const [i, { quality }] of observations.entries())
        if (quality !== undefined) scored.push({ id: rows[i].id, key, draw: rows[i].draw, quality });
      yield;
    }
    this.excessScores += removeExcessScores(this.config.layout, this.sum.vector, key, scored);
  }

  private listWarnings(): Condition[] {
    const { overNodeLimit: omitted, depletedPairs, excessScores } = this;
    const limit = findScoreLimit(this.config.layout.fields);
    return [
      ...(omitted > 0 ? [nodeLimitReached({ omitted, perPair: this.sampler.quota.requests })] : []),
      ...(depletedPairs.size > 0 ? [quotaDepleted({ pairs: depletedPairs.size })] : []),
      ...(limit && excessScores > 0 ? [scoresLimited({ omitted: excessScores, limit })] : []),
    ];
  }
}
