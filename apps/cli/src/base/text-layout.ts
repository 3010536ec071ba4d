/** Lays out JSON values as labelled lines and tables. */
import { alignColumns } from './output';

export type Fields = Readonly<Record<string, unknown>>;

const DIGITS = 6;
const MIN_TEXT_WIDTH = 30;
const COMMAND = /^(\w+=\S+ )+secagg /;
const TIMESTAMP = /^(\d{4}-\d\d-\d\d)T(\d\d:\d\d:\d\d)(?:\.\d+)?Z$/;

const isRecord = (value: unknown): value is Fields =>
  typeof value === 'object' && value !== null && !Array.isArray(value);
const isTable = (value: unknown): value is Fields[] =>
  Array.isArray(value) && value.length > 0 && value.every(isRecord);
const listEntries = (fields: Fields) => Object.entries(fields).filter(([, value]) => value !== undefined);
const formatLabel = (name: string): string => (/^\w+$/.test(name) ? name.replaceAll('_', ' ') : name);

/** Breaks the text at spaces, so that paths, keys and URLs stay whole. A command with variables is never broken. */
export function wrap(text: string, width: number): string[] {
  if (COMMAND.test(text)) return [text];
  return text.match(new RegExp(`\\S.{0,${Math.max(width, MIN_TEXT_WIDTH) - 1}}(?= |$)|\\S+`, 'gm')) ?? [''];
}

function formatInline(value: unknown): string {
  if (typeof value === 'string') return value.replace(TIMESTAMP, '$1 $2 UTC');
  if (typeof value === 'boolean') return value ? 'yes' : 'no';
  if (typeof value === 'number') return String(Number.isInteger(value) ? value : Number(value.toPrecision(DIGITS)));
  if (Array.isArray(value)) return value.map(formatInline).join(', ') || 'none';
  if (!isRecord(value)) return value === null ? 'none' : '-';
  return listEntries(value)
    .map(([name, entry]) => `${formatLabel(name)} ${formatInline(entry)}`)
    .join(', ');
}

function formatTable(rows: readonly Fields[]): string[] {
  const names = [...new Set(rows.flatMap((row) => listEntries(row).map(([name]) => name)))];
  return alignColumns([names.map(formatLabel), ...rows.map((row) => names.map((name) => formatInline(row[name])))]);
}

function formatValue(value: unknown, width: number): string[] {
  if (isRecord(value)) return formatFields(value, width);
  const isProse = Array.isArray(value) && value.some((entry) => typeof entry === 'string' && entry.includes(' '));
  return (isProse ? (value as unknown[]) : [value]).flatMap((entry) => wrap(formatInline(entry), width));
}

/** Returns the labelled values, followed by a table for each list of objects. */
export function formatFields(fields: Fields, width: number): string[] {
  const entries = listEntries(fields);
  const values = entries.filter(([, value]) => !isTable(value));
  const indent = Math.max(0, ...values.map(([name]) => name.length)) + 2;
  const lines = values.flatMap(([name, value]) =>
    formatValue(value, width - indent).map((line, i) => (i === 0 ? formatLabel(name) : '').padEnd(indent) + line),
  );
  const tables = entries.flatMap(([name, value]) =>
    isTable(value) ? ['', `${formatLabel(name)}:`, ...formatTable(value).map((line) => `  ${line}`)] : [],
  );
  return lines.length > 0 ? [...lines, ...tables] : tables.slice(1);
}
