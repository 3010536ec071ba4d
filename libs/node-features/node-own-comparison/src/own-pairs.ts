/** Selects and decodes the gateway's part of a round's published sums. */
import { splitSignalKey } from '@secagg/schema';
import { type ModelProfile, profileModels } from '@secagg/schema/internal/layout/model-profiles';
import { type PoolableRound } from '@secagg/schema/internal/layout/pool-rounds';
import { isClosed } from '@secagg/schema/internal/layout/presence';
import { joinKey } from '@secagg/schema/internal/signal/key';
import { splitKey } from '@secagg/schema/internal/signal/split-key';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';

/** The profiles contain nothing from a signal's header. */
const HEADER = { aggregation_round: 1, cluster_hash: '', participant_count: 0, timestamp: '' };

interface OwnPair {
  readonly key: string;
  readonly model: string;
  readonly task: string;
  /** The gateway's exact part of each field. */
  readonly own: Float64Array;
  /** The index of the pair's first field in the round's sums. */
  readonly start: number;
}

/**
 * Lists the decrypted pairs in which the gateway had requests.
 * @param part the gateway's vector, or undefined if the round's sums have none
 * @param model limits the list to one model's pairs
 */
export function listOwnPairs(
  { layout, source }: PoolableRound,
  part: Float64Array | undefined,
  model?: string,
): OwnPair[] {
  if (part?.length !== source.sums.length) return [];
  const width = layout.fields.length;
  const samples = layout.fields.findIndex(({ name }) => name === 'samples');
  return layout.keys.flatMap((key, k) => {
    if (model !== undefined && splitKey(key).model !== model) return [];
    const start = k * width;
    if (part[start + samples] <= 0 || isWatchKey(key) || isClosed(layout, source.sums, k)) return [];
    return { key, ...splitSignalKey(key), own: part.subarray(start, start + width), start };
  });
}

/** Decodes one model's totals, which have the fields of `round`. Returns undefined if they are mostly noise. */
export function decodeModel(
  model: string,
  round: PoolableRound,
  sums: Float64Array,
  noiseVariance: number,
): ModelProfile | undefined {
  // These sums are not those that the threshold of quality has selected.
  const fields = round.layout.fields.map(({ as_presence: _isSelected, ...field }) => field);
  const layout = { keys: [joinKey(model, 'all')], fields };
  return profileModels([{ ...round, layout, source: { kind: 'sums', sums, noiseVariance } }], HEADER).at(0);
}
