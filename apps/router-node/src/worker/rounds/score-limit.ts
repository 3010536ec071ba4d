import { type Condition } from '@secagg/conditions';
import { type RoundConfig } from '@secagg/schema';
import { scoresDiscarded } from '../../conditions/limit-conditions';

/**
 * Enforces a round's limit on scored requests (docs/design/annex.md, "Selecting requests"). The scored
 * requests with the lowest secret draws retain their scores, and the others count as unscored. One request therefore
 * displaces at most one other score, which the round's sensitivity includes.
 */
export class ScoreLimit {
  private readonly limit: number;
  private readonly width: number;
  /** The position of `quality` among the fields, or -1 if no limit applies. `quality_samples` follows it. */
  private readonly field: number;
  /** The position of each selected row in the order of draws, listed in the order of ids. */
  private readonly ranks: number[];
  private readonly scores: { rank: number; coordinate: number; quality: number; count: number }[] = [];
  private rows = 0;

  /** @param ids The selected rows, in increasing order of their draws. */
  constructor({ layout, verified_inputs }: Pick<RoundConfig, 'layout' | 'verified_inputs'>, ids: readonly number[]) {
    this.limit = verified_inputs?.max_scored_per_router ?? Infinity;
    this.width = layout.fields.length;
    this.field = ids.length > this.limit ? layout.fields.findIndex(({ name }) => name === 'quality') : -1;
    this.ranks = this.field < 0 ? [] : [...ids.keys()].sort((a, b) => ids[a] - ids[b]);
  }

  /** Records an encoded row of the model–task pair `key`. Call it for every selected row, in increasing order of id. */
  note(key: number, encoded: Float64Array): void {
    const { field } = this;
    if (field < 0) return;
    const rank = this.ranks[this.rows++];
    const quality = encoded[field];
    const count = encoded[field + 1];
    if (count !== 0) this.scores.push({ rank, coordinate: key * this.width + field, quality, count });
  }

  /** Subtracts the scores beyond the limit from the sum of all rows. @returns warnings for the operator */
  removeExcess(vector: Float64Array): Condition[] {
    const excess = this.scores.sort((a, b) => a.rank - b.rank).slice(this.limit);
    for (const { coordinate, quality, count } of excess) {
      vector[coordinate] -= quality;
      vector[coordinate + 1] -= count;
    }
    return excess.length > 0 ? [scoresDiscarded({ discarded: excess.length, limit: this.limit })] : [];
  }
}
