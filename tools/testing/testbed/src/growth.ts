/** Detects unbounded growth in the resource usage of a service or fleet. */
import { median } from './measure';

/** Usage in the last quarter of a run may exceed that in the second quarter by this factor. */
const MAX_GROWTH = 1.25;
const MIN_SAMPLES = 20;

/**
 * Describes each metric that grew between the second and the last quarter of a run. Medians are compared, so that
 * temporary spikes are ignored.
 * @param tolerance an absolute increase that is tolerated, for metrics with small values
 */
export function growth(samples: readonly Readonly<Record<string, number>>[], tolerance = 0): string[] {
  if (samples.length < MIN_SAMPLES) return [];
  const quarter = Math.floor(samples.length / 4);
  return Object.keys(samples[0]).flatMap((what) => {
    const usual = (from: number) => median(samples.slice(from, from + quarter).map((sample) => sample[what]));
    const before = usual(quarter);
    const after = usual(samples.length - quarter);
    return after > MAX_GROWTH * before && after > before + tolerance
      ? [`${what} grew from ${before} in the second quarter to ${after} in the last`]
      : [];
  });
}

/** Formats the resource usage at the end of each quarter of a run, one line per quarter. */
export const formatQuarters = (samples: readonly Readonly<Record<string, number>>[]): string[] =>
  [0.25, 0.5, 0.75, 1].map((at) => {
    const figures = Object.entries(samples[Math.ceil(at * samples.length) - 1] ?? {});
    return `after ${100 * at}%: ${figures.map(([what, value]) => `${what} ${Math.round(value)}`).join(', ')}`;
  });
