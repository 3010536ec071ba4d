/** Reads LiteLLM's payloads, OpenAI's batch and fine-tuning files, and CSV. The content decides the format. */
import { createHash } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import { readRequest, readSample, type Sample, type SkipReason, toFields } from '@secagg/comparison';
import { decodeTextFile, getErrorMessage, InvalidValueError, parseStrictJson } from '@secagg/host';
import { CommandError } from '../output';
import { type FileRow, normaliseName, PROMPT_COLUMNS, readCsvRows } from './prompt-csv';

const MAX_FILE_BYTES = 256 * 1024 * 1024;
const TOO_LARGE = 'is larger than 256 MiB; a few thousand prompts are enough';

export interface Prompt extends Sample {
  /** The hash of the request. */
  readonly id: string;
}

export interface PromptFile {
  /** Sorted by id, so that any prefix is a random sample even if the file is sorted by topic. */
  readonly prompts: readonly Prompt[];
  readonly skipped: Partial<Record<SkipReason, number>>;
}

export const hashJson = (value: unknown): string => createHash('sha256').update(JSON.stringify(value)).digest('hex');

/** @throws CommandError with the location of the first row that cannot be read */
export function readPromptFile(path: string, column?: string): PromptFile {
  try {
    if (statSync(path).size > MAX_FILE_BYTES) throw new InvalidValueError(TOO_LARGE);
    return parsePrompts(readFileSync(path), column);
  } catch (error) {
    throw error instanceof InvalidValueError ? new CommandError(`${path} ${error.message}`) : error;
  }
}

/** @throws InvalidValueError with a message that follows the name of the file */
export function parsePrompts(bytes: Buffer, column?: string): PromptFile {
  const text = decode(bytes)
    .replace(/\r+\n|\r/g, '\n')
    .replaceAll('\n\uFEFF', '\n');
  if (text.trim() === '') throw new InvalidValueError('is empty');
  const columns = column === undefined ? PROMPT_COLUMNS : [normaliseName(column)];
  const prompts = new Map<string, Prompt>();
  const skipped: PromptFile['skipped'] = {};
  const skip = (reason: SkipReason) => (skipped[reason] = (skipped[reason] ?? 0) + 1);
  for (const row of /^\s*[[{]/.test(text) ? readJsonRows(text) : readCsvRows(text, columns)) {
    const sample = readRow(row, columns, column !== undefined);
    if (typeof sample === 'string') {
      skip(sample);
      continue;
    }
    const id = hashJson(sample.request);
    // Repeating a prompt would count the same evidence twice.
    if (prompts.has(id)) skip('duplicate');
    else prompts.set(id, { ...sample, id });
  }
  return { prompts: [...prompts.values()].sort((a, b) => (a.id < b.id ? -1 : 1)), skipped };
}

function decode(file: Buffer): string {
  const bytes = file.toString('hex', 0, 2) === '1f8b' ? decompress(file) : file;
  if (bytes.toString('hex', 0, 4) === '504b0304')
    throw new InvalidValueError('is a spreadsheet or an archive; save it as CSV');
  // PowerShell and Excel's "Unicode text" write UTF-16 with a byte order mark.
  const encoding = { fffe: 'utf-16le', feff: 'utf-16be' }[bytes.toString('hex', 0, 2)];
  try {
    return encoding ? new TextDecoder(encoding).decode(bytes) : decodeTextFile(bytes);
  } catch (error) {
    throw new InvalidValueError(`${getErrorMessage(error)}; in Excel, save it as "CSV UTF-8"`);
  }
}

function decompress(bytes: Buffer): Buffer {
  try {
    return gunzipSync(bytes, { maxOutputLength: MAX_FILE_BYTES });
  } catch (error) {
    throw new InvalidValueError(toFields(error).code === 'ERR_BUFFER_TOO_LARGE' ? TOO_LARGE : 'is a damaged gzip file');
  }
}

/** Accepts one document, one value per line, or indented values in sequence, as `jq` prints them. */
function readJsonRows(text: string): FileRow[] {
  let line = 1;
  // Inside one value, a closing bracket is never followed by an opening one, and a string has no line breaks.
  return text.split(/(?<=[\]}])(?=[ \t]*\n\s*[[{])/).flatMap((part) => {
    const value = parseStrictJson(part, line);
    const place = `line ${line + /^\s*/.exec(part)![0].split('\n').length - 1}`;
    line += part.split('\n').length - 1;
    if (!Array.isArray(value)) return [{ place, value }];
    return value.map((item: unknown, i) => ({ place: `item ${i + 1} of the array in ${place}`, value: item }));
  });
}

/** @param isNamed whether the operator chose the column, which is then used as it is */
function readRow({ place, value }: FileRow, columns: readonly string[], isNamed: boolean): Sample | SkipReason {
  if (typeof value === 'string') return readPlainPrompt(value, undefined);
  const fields = Object.fromEntries(
    Object.entries(toFields(value)).map(([name, field]) => [normaliseName(name), field]),
  );
  const { body, url, messages } = fields;
  const column = columns.find((name) => typeof fields[name] === 'string' || fields[name] === null);
  if (column !== undefined && (isNamed || !Array.isArray(messages))) {
    // In Alpaca's format, `input` is only the material to which `instruction` applies.
    const parts = column === 'input' && !isNamed ? [fields.instruction, fields.input] : [fields[column]];
    return readPlainPrompt(parts.filter(isText).join('\n\n'), fields.system ?? fields.system_prompt);
  }
  if ('call_type' in fields || 'model_parameters' in fields) return readSample(fields);
  if (body !== undefined)
    return typeof url === 'string' && !url.endsWith('/chat/completions') ? 'not_chat' : readChat(toFields(body));
  if (Array.isArray(messages)) return readChat(fields);
  // Preference data has its conversation in `input.messages` (OpenAI) or in `prompt` (Hugging Face).
  if (Array.isArray(toFields(fields.input).messages)) return readChat(toFields(fields.input));
  if (Array.isArray(fields[columns[0]])) return readChat({ ...fields, messages: fields[columns[0]] });
  const hint =
    'custom_id' in fields
      ? "pass the batch's input file instead of its output"
      : `expected messages, body or ${columns[0]}`;
  throw new InvalidValueError(`has no prompt in ${place}; ${hint}`);
}

const isText = (value: unknown): value is string => typeof value === 'string' && value.trim() !== '';

function readPlainPrompt(prompt: unknown, system: unknown): Sample | SkipReason {
  if (!isText(prompt)) return 'no_content';
  const instructions = isText(system) ? [{ role: 'system', content: system.trim() }] : [];
  return readChat({ messages: [...instructions, { role: 'user', content: prompt.trim() }] });
}

function readChat(body: Readonly<Record<string, unknown>>): Sample | SkipReason {
  if (body.mock_response) return 'mock_response';
  if (body.guardrails) return 'guardrail';
  const messages: unknown[] = Array.isArray(body.messages) ? body.messages : [];
  // A fine-tuning example ends with its reference answer, which the models must not see.
  const end = messages.findLastIndex((message) => toFields(message).role !== 'assistant') + 1;
  // Anthropic's format has the system prompt next to the messages.
  const hasSystem =
    end > 0 && (isText(body.system) || Array.isArray(body.system)) && toFields(messages[0]).role !== 'system';
  const instructions = hasSystem ? [{ role: 'system', content: body.system }] : [];
  const request = readRequest([...instructions, ...messages.slice(0, end)], body);
  return typeof request === 'string' ? request : { request };
}
