/** Computes the statistics that are compared between groups: means, and counts per participant. */
import { type Measure, type RoundConfig } from '@secagg/schema';
import { decodeSums, isPlaceholder } from '@secagg/schema/internal/layout/decode';
import { SIGNAL_MEASURES } from '@secagg/schema/internal/signal/measures';
import { noiseVariance } from '../../core/round/privacy';
import { type GroupSums } from '../../accountability/plausibility';

export interface GroupEntry {
  /** The index of the group in the input list. */
  readonly position: number;
  readonly value: number;
  /** The standard deviation of the value due to noise, or 0 if the round has no noise. */
  readonly noise: number;
  /** The number of participants in the group. */
  readonly size: number;
}

/**
 * One measure of one model–task pair, for each group in which it is usable. Values are in the units of the signal,
 * except that `total_samples` is per participant.
 */
export interface GroupStatistic {
  readonly key: string;
  readonly measure: Measure;
  readonly entries: readonly GroupEntry[];
}

/**
 * Returns every statistic for which at least one group has a value, ordered by model–task pair.
 *
 * Means are compared as per-group ratios. A ratio of coordinate-wise medians could take its numerator and denominator
 * from different groups, so it would describe no real set of requests and would depend on how requests are distributed
 * over groups. A group has no usable ratio if its count is below 5 standard errors of the noise, as in `decodeSums`.
 */
export function groupStatistics(config: RoundConfig, groups: readonly GroupSums[]): GroupStatistic[] {
  const { layout } = config;
  const header = {
    aggregation_round: config.round,
    cluster_hash: config.cluster,
    participant_count: 1,
    timestamp: new Date(config.deadline_ms).toISOString(),
  };
  const decoded = groups.map(({ size, values }) =>
    decodeSums(layout, values, { noiseVariance: noiseVariance(config, size), header }),
  );
  const width = layout.fields.length;
  const samples = layout.fields.findIndex((field) => field.name === 'samples');
  const { scale } = layout.fields[samples];
  return layout.keys.flatMap((key, k) => {
    const counts = groups.map(({ size, values }, position): GroupEntry => {
      const perParticipant = size * scale;
      const value = values[k * width + samples] / perParticipant;
      return { position, value, noise: Math.sqrt(noiseVariance(config, size)) / perParticipant, size };
    });
    const means = SIGNAL_MEASURES.map(({ mean: measure }): GroupStatistic => {
      const entries = decoded.flatMap(({ details }, position) => {
        const value = details[key]?.unclamped[measure];
        if (value === undefined || isPlaceholder(details[key], measure)) return [];
        const noise = details[key].standard_errors[measure] as number;
        return [{ position, value, noise, size: groups[position].size }];
      });
      return { key, measure, entries };
    });
    return [
      { key, measure: 'total_samples' as const, entries: counts },
      ...means.filter(({ entries }) => entries.length > 0),
    ];
  });
}
