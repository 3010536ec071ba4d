/** Reads a file of one router's signals, as JSON lines or as a JSON array. */
import { statSync } from 'node:fs';
import { quoteBareNumbers } from '@secagg/gateway-formats/json/bare-numbers';
import { decodeTextFile, InvalidValueError, parseStrictJson } from '@secagg/host';
import { MAX_LAYOUT_KEYS, type RequestSignal, SecaggError } from '@secagg/schema';
import { parseLocalSignal } from '@secagg/schema/internal';
import { readBytes } from '../../files';
import { CommandError } from '../../output';

const MAX_FILE_MB = 50;
const MAX_SIGNALS = 50_000;

export interface SampledSignal {
  /** Locates the signal in the file, as in `line 3`. */
  readonly position: string;
  readonly body: string;
  /** The signal's timestamp. An invalid signal has that of the earliest valid one. */
  readonly atMs: number;
  /** The number of requests that the signal states, even if it is invalid. */
  readonly requests: number;
  /** Undefined if the signal is invalid. */
  readonly signal: RequestSignal | undefined;
}

interface Entry {
  readonly position: string;
  readonly value: unknown;
}

/**
 * Returns the signals in the order of their timestamps, because an export can have any order.
 * @throws CommandError if the file is not JSON, is too large, or has no valid signal
 */
export function readSample(path: string): SampledSignal[] {
  if ((statSync(path, { throwIfNoEntry: false })?.size ?? 0) > MAX_FILE_MB * 1e6)
    throw new CommandError(`${path} is too large (limit: ${MAX_FILE_MB} MB); pass a shorter sample`);
  try {
    return parseSample(readBytes(path));
  } catch (error) {
    throw error instanceof InvalidValueError ? new CommandError(`${path} ${error.message}`) : error;
  }
}

/** @throws InvalidValueError with a message that continues the file's name */
export function parseSample(bytes: Uint8Array): SampledSignal[] {
  const entries = splitEntries(decodeTextFile(quoteBareNumbers(bytes)));
  if (entries.length === 0) throw new InvalidValueError('has no signals; expected JSON lines or a JSON array');
  if (entries.length > MAX_SIGNALS)
    throw new InvalidValueError(`has ${entries.length} signals (limit: ${MAX_SIGNALS}); pass a shorter sample`);
  const parsed = entries.map(({ value }) => tryParse(value));
  const times = parsed.map((signal) => (typeof signal === 'string' ? Infinity : Date.parse(signal.timestamp)));
  const firstMs = times.reduce((min, timeMs) => Math.min(min, timeMs));
  if (firstMs === Infinity)
    throw new InvalidValueError(`has no valid signal; ${entries[0].position}: ${parsed[0] as string}`);
  return entries
    .map(({ position, value }, index): SampledSignal => {
      const result = parsed[index];
      const signal = typeof result === 'string' ? undefined : result;
      const atMs = signal ? times[index] : firstMs;
      return { position, body: JSON.stringify(value), atMs, requests: countRequests(value), signal };
    })
    .sort((a, b) => a.atMs - b.atMs || (a.signal?.aggregation_round ?? 0) - (b.signal?.aggregation_round ?? 0));
}

function splitEntries(text: string): Entry[] {
  if (text.trimStart().startsWith('['))
    return (parseStrictJson(text) as unknown[]).map((value, index) => ({ position: `signal ${index + 1}`, value }));
  const lines = text.split(/\r\n?|\n/);
  // `jq` spreads each object over many lines, and indents every brace except the outer ones.
  const isIndented = /^\s*\{\s*$/.test(lines.find((line) => line.trim() !== '') ?? '');
  const isStart = (line: string): boolean => (isIndented ? line.startsWith('{') : line.trim() !== '');
  const firstLine = lines.findIndex((line) => line.trim() !== '');
  const starts = lines.flatMap((line, index) => (index === firstLine || isStart(line) ? index : []));
  return starts.map((start, index) => ({
    position: `line ${start + 1}`,
    value: parseStrictJson(
      lines
        .slice(start, starts.at(index + 1))
        .join('\n')
        .trimEnd(),
      start + 1,
    ),
  }));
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
  const counts = Object.values(pairs ?? {}).map((entry) => Number(entry?.total_samples));
  return counts.filter((count) => Number.isSafeInteger(count) && count > 0).reduce((sum, count) => sum + count, 0);
}
