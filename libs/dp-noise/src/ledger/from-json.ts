/** Reads stored ledgers. A damaged record is rejected, because skipping it would refund its charges. */
import { DpNoiseError } from '../errors';
import { type DayTotal, type LedgerState, type OpenCharge, openKey, withJson } from './state';

function reject(path: string, expected: string): never {
  throw new DpNoiseError('invalid', `invalid stored value at ${path}: expected ${expected}`, { path });
}

/** Returns the fields of a JSON object. A string or UTF-8 bytes are parsed first. */
export function readObject(value: unknown, path: string): Record<string, unknown> {
  let parsed = ArrayBuffer.isView(value) ? new TextDecoder().decode(value as Uint8Array) : value;
  try {
    if (typeof parsed === 'string') parsed = JSON.parse(parsed.replace(/^\uFEFF/, ''));
  } catch {
    reject(path, 'valid JSON');
  }
  if (typeof parsed !== 'object' || parsed === null || Array.isArray(parsed)) reject(path, 'an object');
  return parsed as Record<string, unknown>;
}

export function readList<T>(value: unknown, path: string, readItem: (item: unknown, path: string) => T): T[] {
  if (!Array.isArray(value)) reject(path, 'an array');
  return value.map((item, i) => readItem(item, `${path}[${i}]`));
}

export function readCount(value: unknown, path: string): number {
  return Number.isSafeInteger(value) && (value as number) >= 0 ? (value as number) : reject(path, 'an integer >= 0');
}

const readText = (value: unknown, path: string): string =>
  typeof value === 'string' ? value : reject(path, 'a string');

const readOptionalCount = <Name extends string>(
  fields: Record<string, unknown>,
  name: Name,
  path: string,
): Partial<Record<Name, number>> =>
  fields[name] === undefined ? {} : ({ [name]: readCount(fields[name], `${path}.${name}`) } as Record<Name, number>);

function readCharge(value: unknown, path: string): OpenCharge {
  const fields = readObject(value, path);
  return {
    cluster: readText(fields.cluster, `${path}.cluster`),
    round: readCount(fields.round, `${path}.round`),
    configHash: readText(fields.configHash, `${path}.configHash`),
    units: readCount(fields.units, `${path}.units`),
    day: readCount(fields.day, `${path}.day`),
    ...readOptionalCount(fields, 'carriedUnits', path),
    ...readOptionalCount(fields, 'endDay', path),
  };
}

function readDayTotal(value: unknown, path: string): DayTotal {
  const fields = readObject(value, path);
  return {
    units: readCount(fields.units, `${path}.units`),
    rounds: readCount(fields.rounds, `${path}.rounds`),
    ...readOptionalCount(fields, 'requestUnits', path),
  };
}

function toMap<K, V>(entries: readonly (readonly [K, V])[], path: string): Map<K, V> {
  const map = new Map(entries);
  return map.size === entries.length ? map : reject(path, 'no duplicate entries');
}

type Reader<T> = (value: unknown, path: string) => T;

function readMap<K, V>(value: unknown, path: string, readKey: Reader<K>, readValue: Reader<V>): Map<K, V> {
  const readPair = (pair: unknown, at: string): [K, V] =>
    Array.isArray(pair) ? [readKey(pair[0], `${at}[0]`), readValue(pair[1], `${at}[1]`)] : reject(at, 'a pair');
  return toMap(readList(value, path, readPair), path);
}

/**
 * Restores a ledger that was stored with `JSON.stringify`.
 * @param json the JSON text, its UTF-8 bytes or its parsed value
 * @throws DpNoiseError `invalid`, with the damaged field in `details.path`
 */
export function ledgerFromJSON(json: unknown): LedgerState {
  const stored = readObject(json, 'ledger');
  const entries = readObject(stored.entries, 'ledger.entries');
  const open = readList(entries.open, 'ledger.entries.open', readCharge);
  return withJson({
    open: toMap(
      open.map((charge) => [openKey(charge), charge]),
      'ledger.entries.open',
    ),
    settled: readMap(entries.settled, 'ledger.entries.settled', readCount, readDayTotal),
    latestRounds: readMap(entries.latestRounds, 'ledger.entries.latestRounds', readText, readCount),
    latestDay: readCount(stored.latestDay, 'ledger.latestDay'),
  });
}
