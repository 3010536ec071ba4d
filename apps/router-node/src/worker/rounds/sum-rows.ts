/** Adds up the rows that a round has selected (docs/design/protocol.md, "Layout: from observations to integers"). */
import { clipToL2Ball } from '@secagg/dp-noise';
import { type RoundConfig } from '@secagg/schema';
import { encodeObservation } from '@secagg/schema/internal/layout/encode';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import { type HeldObservation } from '../../store/observations/rows/row-body';

/** The caller must apply `limitPresence` to the vector once it has added all rows. */
export class RowSum {
  /** One integer for each coordinate, in the units of the layout. */
  readonly vector: Float64Array;
  /** The number of rows that have added anything, including `comparisons`. */
  rows = 0;
  comparisons = 0;

  constructor(private readonly config: Pick<RoundConfig, 'layout' | 'privacy'>) {
    this.vector = new Float64Array(config.layout.keys.length * config.layout.fields.length);
  }

  add(observations: Iterable<HeldObservation>): void {
    const { vector } = this;
    const { layout, privacy } = this.config;
    const width = layout.fields.length;
    const encoded = new Float64Array(width);
    for (const observation of observations) {
      const index = encodeObservation(layout, observation, encoded);
      const isComparison = isWatchKey(layout.keys[index]);
      // A comparison without a verdict only occupies its place.
      if (isComparison && observation.quality === undefined) encoded.fill(0);
      else {
        this.rows += 1;
        this.comparisons += Number(isComparison);
      }
      clipToL2Ball(encoded, privacy.clip_norm);
      for (let field = 0; field < width; field++) vector[index * width + field] += encoded[field];
    }
  }
}
