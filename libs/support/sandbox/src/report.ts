/** Counts and prints the results of the demo and the tools. */
import { writeFileSync } from 'node:fs';

export type Counts = Record<string, number>;

export function count(counts: Counts, name: string, by = 1): void {
  counts[name] = (counts[name] ?? 0) + by;
}

export function addCounts(total: Counts, more: Readonly<Counts>): void {
  for (const [name, times] of Object.entries(more)) count(total, name, times);
}

/** Formats counts as `3 published, 1 aborted`. */
export const formatCounts = (counts: Readonly<Counts>): string =>
  Object.entries(counts)
    .map(([name, times]) => `${times} ${name}`)
    .join(', ');

export const formatStack = (error: unknown): string =>
  error instanceof Error ? (error.stack ?? error.message) : String(error);

/** Returns a function that prints a message after the elapsed time. */
export const createProgressPrinter =
  (print: (text: string) => void, startedAt = Date.now()) =>
  (text: string): void =>
    print(`[${((Date.now() - startedAt) / 1000).toFixed(1).padStart(5)} s] ${text}`);

/** Writes a report, unless the path is undefined. */
export function writeJson(path: string | undefined, report: unknown): void {
  if (path !== undefined) writeFileSync(path, `${JSON.stringify(report, null, 2)}\n`);
}
