/** Shared helpers for the measurement tools. */
import { cpus, totalmem } from 'node:os';

/** Describes the machine on which a measurement was taken. */
export const machine = () => ({
  cpu: cpus()[0]?.model ?? 'unknown',
  cores: cpus().length,
  memory_gb: Math.round(totalmem() / 2 ** 30),
  node: process.version,
  platform: `${process.platform} ${process.arch}`,
});

/** Formats a machine description as one line. */
export const machineLine = ({ cpu, cores, memory_gb, node, platform }: ReturnType<typeof machine>): string =>
  `${cpu}, ${cores} cores, ${memory_gb} GB, node ${node}, ${platform}`;

/**
 * Returns the p-quantile of a non-empty list, for p in [0, 1], interpolating linearly between order statistics (Hyndman
 * and Fan 1996, definition 7).
 */
export function quantile(values: readonly number[], p: number): number {
  if (values.length === 0) throw new RangeError('cannot compute a quantile of an empty list');
  const sorted = [...values].sort((a, b) => a - b);
  const position = p * (sorted.length - 1);
  const below = Math.floor(position);
  const above = Math.min(below + 1, sorted.length - 1);
  return sorted[below] + (position - below) * (sorted[above] - sorted[below]);
}

export const median = (values: readonly number[]): number => quantile(values, 0.5);
