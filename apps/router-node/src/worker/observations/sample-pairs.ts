/** Selects a round's rows from the store if the policy signs a limit per pair. */
import { createRoundMatcher } from '@secagg/gateway-formats/pair-matcher';
import { type Warning } from '@secagg/node-feature/warning';
import { type RoundConfig, splitSignalKey } from '@secagg/schema';
import { type DrawnRow, isWatchKey, ROWS_PER_NODE, selectRows } from '@secagg/schema/internal';
import { type ObservationTables } from '../../store/observations/observation-tables';
import { type PairName } from '../../store/observations/observations';
import { COIN_RANGE } from '../../store/observations/ranking-ids';
import { type ClaimedKeys } from '../../store/observations/waiting-rows';

export interface RowLimits {
  readonly requestsPerRequester: number;
  readonly maxRequests: number;
  /** The highest draw that the round may select, if the store is nearly full. */
  readonly maxDraw?: number | undefined;
  /** The number of rows that the store retains even if it is full. */
  readonly retainedRows?: number;
}

export interface Sample {
  readonly ids: number[];
  /** The listed pair of each selected row, by id. Without it, rows count under their own names. */
  readonly names?: ReadonlyMap<number, PairName>;
  /** What a round without a period claims, if that differs from the round's keys. */
  readonly claimed?: ClaimedKeys;
  /** The waiting rows before the round's period, and the period's listed and unlisted rows. */
  readonly counts: Record<'earlier' | 'listed' | 'unlisted', number> | undefined;
  readonly warning?: Warning | undefined;
  /** The rows to evict with the claim. They would otherwise carry the timing of evictions into the next round. */
  readonly leftovers?: readonly DrawnRow[];
}

const describeNodeLimit = (omitted: number, limit: number): Warning => ({
  code: 'node_limit_reached',
  detail:
    `the latest round left out ${omitted} requests of this node's busiest pairs that the fleet would have counted, ` +
    `because maxRequestsPerRound is ${limit}`,
  action:
    limit < ROWS_PER_NODE
      ? `to count more, set maxRequestsPerRound to ${ROWS_PER_NODE} and restart the node`
      : "to count more, ask the fleet's operator for a longer durationMs, and then raise maxRequestsPerRound",
});

/** @param keys the keys that the round counts */
export function samplePairs(
  { observations, buckets }: Pick<ObservationTables, 'observations' | 'buckets'>,
  { layout, start_ms: startMs }: RoundConfig,
  keys: readonly string[],
  afterId: number,
  limits: RowLimits,
): Sample {
  const { maxDraw = Infinity, retainedRows = Infinity } = limits;
  const waiting = observations.waiting.listDraws(afterId, limits.requestsPerRequester < Number.MAX_SAFE_INTEGER);
  // Ignore what the next eviction would remove, or the one request that triggers it would change many rows.
  const { retained, spare } = buckets.divide(waiting, retainedRows);
  const earlier = new Set(startMs === undefined ? [] : observations.waiting.listEarlier(afterId, startMs));
  // Releases before 0.5 accepted requests under the reserved keys, and those must not count as verdicts.
  const drawBounds = new Map(keys.map((key) => [key, isWatchKey(key) ? -COIN_RANGE : Infinity]));
  const matchKey = createRoundMatcher(layout);
  const isUsable = ({ id, key, draw }: DrawnRow): boolean =>
    draw < (drawBounds.get(matchKey(key)) ?? -Infinity) && !earlier.has(id);
  const usable = retained.filter(isUsable);
  const candidates = usable.filter(({ draw }) => draw <= maxDraw).map((row) => ({ ...row, key: matchKey(row.key) }));
  const { selected, overNodeLimit } = selectRows(layout, candidates, limits);
  const ids = selected.map(({ id }) => id);
  const pairs = new Map(keys.map((key) => [key, splitSignalKey(key)]));
  const names = new Map(selected.map(({ id, key }) => [id, pairs.get(key) as PairName]));
  const warning = overNodeLimit > 0 ? describeNodeLimit(overNodeLimit, limits.maxRequests) : undefined;
  if (startMs === undefined) {
    const claimed = { served: [...new Set(waiting.filter(isUsable).map(({ key }) => key))] };
    return { ids, names, claimed, warning, counts: undefined, leftovers: spare.filter((row) => !isUsable(row)) };
  }
  const listed = usable.length + spare.filter(isUsable).length;
  return {
    ids,
    names,
    warning,
    counts: { earlier: earlier.size, listed, unlisted: waiting.length - earlier.size - listed },
  };
}
