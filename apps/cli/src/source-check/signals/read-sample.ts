/** Reads the files of one router's signals. */
import { createReadStream, statSync } from 'node:fs';
import { BareNumbers } from '@secagg/gateway-formats/json/bare-numbers';
import { InvalidValueError } from '@secagg/host/settings/text-value';
import { readJsonRows, streamText } from '@secagg/row-files';
import { type RequestSignal, SecaggError } from '@secagg/schema';
import { MAX_LAYOUT_KEYS } from '@secagg/schema/internal/layout/layout';
import { parseLocalSignal } from '@secagg/schema/internal/signal/local-signal';
import { checkFilePath } from '../../base/files';
import { CommandError } from '../../base/output';

export const STANDARD_INPUT = '-';
const MAX_SAMPLE_MB = 50;
const MAX_SIGNALS = 50_000;

interface Entry {
  readonly path: string;
  readonly position: string;
  readonly value: unknown;
}

export interface SampledSignal {
  readonly path: string;
  /** Locates the signal in the file, as in `line 3`. */
  readonly position: string;
  readonly body: string;
  /** The signal's timestamp. An invalid signal has that of the earliest valid one. */
  readonly atMs: number;
  /** The number of requests that the signal states, even if it is invalid. */
  readonly requests: number;
  /** Undefined if the signal is invalid. */
  readonly signal: RequestSignal | undefined;
  /** The error with which a node rejects an invalid signal. */
  readonly problem?: string;
}

export interface ValidSignal extends SampledSignal {
  readonly signal: RequestSignal;
}

/** Returns false for standard input and for pipes, which a later command cannot read again. */
export const isRereadable = (path: string): boolean =>
  path !== STANDARD_INPUT && !/^\/dev\/(stdin$|fd\/)/.test(path) && statSync(path).isFile();

const nameFile = (path: string): string => (path === STANDARD_INPUT ? 'standard input' : path);

/** Returns the subject of an error that concerns all files. */
export const nameSample = (paths: readonly string[]): string =>
  paths.length === 1 ? nameFile(paths[0]) : 'the sample';

/**
 * Returns the signals in the order of their timestamps, because an export can have any order.
 * @throws CommandError if a file is not JSON, or if the files are too large or have no valid signal
 */
export async function readSample(paths: readonly string[]): Promise<SampledSignal[]> {
  const entries: Entry[] = [];
  let totalBytes = 0;
  for (const path of paths) {
    const earlierBytes = totalBytes;
    const checkSize = (bytes: number): void => {
      totalBytes = earlierBytes + bytes;
      if (totalBytes > MAX_SAMPLE_MB * 1e6)
        throw new InvalidValueError(
          `is too large (limit: ${MAX_SAMPLE_MB} MB in all files, after decompression); pass a shorter sample`,
        );
    };
    try {
      const suffix = paths.length > 1 ? ` of ${nameFile(path)}` : '';
      for await (const { place, value } of readJsonRows(readJsonText(path, checkSize), Infinity))
        if (entries.push({ path, position: place + suffix, value }) > MAX_SIGNALS)
          throw new InvalidValueError(
            `has too many signals (limit: ${MAX_SIGNALS} in all files); pass a shorter sample`,
          );
    } catch (error) {
      throw error instanceof InvalidValueError ? new CommandError(`${nameFile(path)} ${error.message}`) : error;
    }
  }
  return parseEntries(entries, nameSample(paths));
}

/** Yields a file's text, with quotes around Python's `NaN` and `Infinity`, which a node also accepts. */
async function* readJsonText(path: string, checkSize: (bytes: number) => void): AsyncGenerator<string> {
  const stream = path === STANDARD_INPUT ? process.stdin : createReadStream(checkFilePath(path));
  const numbers = new BareNumbers();
  try {
    for await (const chunk of streamText(stream, { checkSize })) yield numbers.write(Buffer.from(chunk)).toString();
    yield numbers.end().toString();
  } finally {
    stream.destroy();
  }
}

function parseEntries(entries: readonly Entry[], name: string): SampledSignal[] {
  if (entries.length === 0) throw new CommandError(`${name} has no signals; expected JSON lines or a JSON array`);
  const parsed = entries.map(({ value }) => tryParse(value));
  const times = parsed.map((signal) => (typeof signal === 'string' ? Infinity : Date.parse(signal.timestamp)));
  const firstMs = times.reduce((min, timeMs) => Math.min(min, timeMs));
  if (firstMs === Infinity)
    throw new CommandError(`${name} has no valid signal; ${entries[0].position}: ${parsed[0] as string}`);
  return entries
    .map(({ path, position, value }, index): SampledSignal => {
      const result = parsed[index];
      const signal = typeof result === 'string' ? undefined : result;
      const atMs = signal ? times[index] : firstMs;
      const problem = typeof result === 'string' ? { problem: result } : {};
      return { path, position, body: JSON.stringify(value), atMs, requests: countRequests(value), signal, ...problem };
    })
    .sort((a, b) => a.atMs - b.atMs || (a.signal?.aggregation_round ?? 0) - (b.signal?.aggregation_round ?? 0));
}

/** Returns the signal, or the error with which a node rejects it. */
function tryParse(value: unknown): RequestSignal | string {
  try {
    return parseLocalSignal(value, {}, MAX_LAYOUT_KEYS).signal;
  } catch (error) {
    if (error instanceof SecaggError) return error.message;
    throw error;
  }
}

function countRequests(value: unknown): number {
  const pairs = (value as { reward_signals?: Record<string, { total_samples?: unknown } | null> } | null)
    ?.reward_signals;
  const stated = Object.values(pairs ?? {}).map((entry) => entry?.total_samples);
  const counts = stated.filter((count) => typeof count !== 'object').map(Number);
  return counts.filter((count) => Number.isSafeInteger(count) && count > 0).reduce((sum, count) => sum + count, 0);
}
