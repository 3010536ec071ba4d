/** Selects a round's rows from the store if the policy signs a limit per pair, but no quota. */
import { type Condition } from '@secagg/conditions/condition';
import { createRoundMatcher } from '@secagg/gateway-formats/pair-matcher';
import { type RoundConfig, splitSignalKey } from '@secagg/schema';
import { type DrawnRow, selectRows, trimLargest } from '@secagg/schema/internal/layout/select-rows';
import { ROWS_PER_NODE } from '@secagg/schema/internal/layout/signed-pairs';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import { type ObservationTables } from '../../store/observations/observation-tables';
import { type PairName } from '../../store/observations/rows/observations';
import { MIN_TRIAL_DRAW } from '../../store/observations/sample/draws';
import { type ClaimedKeys } from '../../store/observations/rows/waiting-rows';
import { nodeLimitReached } from '../../conditions/limit-conditions';

export interface RowLimits {
  readonly requestsPerRequester: number;
  readonly maxRequests: number;
  /** The number of rows that the store retains even if it is full. */
  readonly retainedRows?: number;
  /** The number of scores up to which a signed pair also uses the scores of its uncounted rows. */
  readonly scoresPerPair?: number | undefined;
}

export interface Sample {
  readonly ids: number[];
  /** The listed pair of each selected row, by id. Without it, rows count under their own names. */
  readonly names?: ReadonlyMap<number, PairName>;
  /** What a round without a period claims, if that differs from the round's keys. */
  readonly claimed?: ClaimedKeys;
  /** The waiting rows before the round's period, and the period's listed and unlisted rows. */
  readonly counts: Record<'earlier' | 'listed' | 'unlisted', number> | undefined;
  readonly warning?: Condition | undefined;
  /** The ids to evict with the claim. Their rows would otherwise carry the timing of evictions into the next round. */
  readonly leftovers?: readonly number[];
  /** With `scoresPerPair`, the requests that only the pair's or the node's limit excluded. The round claims them. */
  readonly uncounted?: readonly DrawnRow[] | undefined;
}

/** A waiting row under the key of the pair that its names match. */
interface MatchedRow extends DrawnRow {
  readonly servedKey: string;
}

/**
 * Reads every waiting row, so the send slot allows for a full store. Matching a name costs more than all other steps
 * together, and each row may have a name of its own. Each row is therefore matched only once.
 * @param keys the keys that the round counts
 */
export function samplePairs(
  { observations, buckets }: Pick<ObservationTables, 'observations' | 'buckets'>,
  { layout, start_ms: startMs }: RoundConfig,
  keys: readonly string[],
  afterId: number,
  limits: RowLimits,
): Sample {
  const { retainedRows = Infinity } = limits;
  const matchKey = createRoundMatcher(layout);
  const waiting = observations.waiting
    .listDraws(afterId, limits.requestsPerRequester < Number.MAX_SAFE_INTEGER)
    .map(({ id, key, draw, requester }): MatchedRow => ({ id, key: matchKey(key), draw, requester, servedKey: key }));
  // The store may already have the pairs of a later policy.
  const getBucket = buckets.matchesLike(layout.keys)
    ? ({ key }: MatchedRow) => buckets.getMatchedBucket(key)
    : ({ servedKey }: MatchedRow) => buckets.getBucket(servedKey);
  // Ignore what the next eviction would remove, or the one request that triggers it would change many rows.
  const retained = trimLargest(waiting, retainedRows, getBucket);
  const earlier = new Set(startMs === undefined ? [] : observations.waiting.listEarlier(afterId, startMs));
  // Releases before 0.5 accepted requests under the reserved keys, and those must not count as verdicts.
  const drawBounds = new Map(keys.map((key) => [key, isWatchKey(key) ? MIN_TRIAL_DRAW : Infinity]));
  const isUsable = ({ id, key, draw }: DrawnRow): boolean =>
    draw < (drawBounds.get(key) ?? -Infinity) && !earlier.has(id);
  const candidates = retained.filter(isUsable);
  const { selected, overNodeLimit, withinRequesterLimit } = selectRows(layout, candidates, limits);
  const ids = selected.map(({ id }) => id);
  const pairs = new Map(keys.map((key) => [key, splitSignalKey(key)]));
  const names = new Map(selected.map(({ id, key }) => [id, pairs.get(key) as PairName]));
  const uncounted = limits.scoresPerPair
    ? withinRequesterLimit.filter(({ id, key }) => !names.has(id) && !isWatchKey(key))
    : undefined;
  const warning =
    overNodeLimit > 0
      ? nodeLimitReached({ omitted: overNodeLimit, limit: limits.maxRequests, recommended: ROWS_PER_NODE })
      : undefined;
  const usable = waiting.filter(isUsable);
  if (startMs !== undefined) {
    const unlisted = waiting.length - earlier.size - usable.length;
    return { ids, names, uncounted, warning, counts: { earlier: earlier.size, listed: usable.length, unlisted } };
  }
  const retainedUnusable = new Set(retained.filter((row) => !isUsable(row)));
  const leftovers = waiting.filter((row) => !isUsable(row) && !retainedUnusable.has(row)).map(({ id }) => id);
  const claimed = { served: [...new Set(usable.map(({ servedKey }) => servedKey))] };
  return { ids, names, uncounted, claimed, warning, counts: undefined, leftovers };
}
