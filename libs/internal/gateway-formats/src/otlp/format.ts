/** Describes the structure of OTLP export requests and reads the attributes of their items. */
import { checkJsonStructure } from '@secagg/schema';
import { asList, asObject, asText } from '../fields';

/** Describes where the items are in an export request for one kind of telemetry (traces or logs). */
export interface Signal {
  /** The message types from the request down to the item. Each is a repeated field of the previous one. */
  readonly request: string;
  readonly groups: readonly { readonly field: number; readonly type: string }[];
  /** The names of the same fields in JSON. */
  readonly path: readonly string[];
  readonly response: string;
  readonly rejected: string;
}

export const TRACES: Signal = {
  request: 'ExportTraceServiceRequest',
  groups: [
    { field: 1, type: 'ResourceSpans' },
    { field: 2, type: 'ScopeSpans' },
    { field: 2, type: 'Span' },
  ],
  path: ['resourceSpans', 'scopeSpans', 'spans'],
  response: 'ExportTraceServiceResponse',
  rejected: 'rejectedSpans',
};

export const LOGS: Signal = {
  request: 'ExportLogsServiceRequest',
  groups: [
    { field: 1, type: 'ResourceLogs' },
    { field: 2, type: 'ScopeLogs' },
    { field: 2, type: 'LogRecord' },
  ],
  path: ['resourceLogs', 'scopeLogs', 'logRecords'],
  response: 'ExportLogsServiceResponse',
  rejected: 'rejectedLogRecords',
};

/** Values are strings, numbers, booleans, and arrays and objects of these. */
export type Attributes = ReadonlyMap<string, unknown>;

export function readAttributes(list: unknown): Attributes {
  const found = new Map<string, unknown>();
  for (const entry of asList(list)) {
    const key = asText(asObject(entry)?.key);
    const value = readValue(asObject(entry)?.value);
    if (key !== undefined && value !== undefined) found.set(key, value);
  }
  return found;
}

/** The decoders limit nesting, which bounds this recursion. */
function readValue(anyValue: unknown): unknown {
  const value = asObject(anyValue);
  if (!value) return undefined;
  if (typeof value.stringValue === 'string') return value.stringValue;
  if (typeof value.boolValue === 'boolean') return value.boolValue;
  if (value.arrayValue) return asList(asObject(value.arrayValue)?.values).map(readValue);
  if (value.kvlistValue) return Object.fromEntries(readAttributes(asObject(value.kvlistValue)?.values));
  // In JSON, 64-bit integers and non-finite numbers are strings.
  const number = value.intValue ?? value.doubleValue;
  return typeof number === 'number' || typeof number === 'string' ? Number(number) : undefined;
}

/** Returns the first of these attributes that is a string, number or boolean, ignoring empty strings. */
export const findScalar = (attributes: Attributes, names: readonly string[]): unknown =>
  names
    .map((name) => attributes.get(name))
    .find((value) => value !== undefined && value !== '' && typeof value !== 'object');

/**
 * Returns a structured attribute, which an exporter may send either as a structured value or as a JSON string.
 * @returns undefined if the attribute is missing or is not valid JSON
 * @throws SecaggError `too_large` if the JSON is nested too deeply
 */
export const readStructure = (attributes: Attributes, name: string): unknown =>
  parseStructure(attributes.get(name), name);

export function parseStructure(value: unknown, attribute: string): unknown {
  if (typeof value !== 'string') return typeof value === 'object' ? value : undefined;
  checkJsonStructure(value, `the attribute ${attribute}`);
  try {
    return JSON.parse(value);
  } catch {
    return undefined;
  }
}

/** Returns the id in lower-case hexadecimal, or undefined if it is missing or all zeros. */
export function hexId(value: unknown): string | undefined {
  const text = value instanceof Uint8Array ? Buffer.from(value).toString('hex') : value;
  return typeof text === 'string' && /^[0-9a-f]{16}([0-9a-f]{16})?$/i.test(text) && !/^0+$/.test(text)
    ? text.toLowerCase()
    : undefined;
}
