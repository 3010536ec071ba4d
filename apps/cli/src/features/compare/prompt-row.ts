/** Converts one row of a file of prompts to a request. */
import { readRequest } from '@secagg/comparison/chat';
import { readSample, type Sample, toFields } from '@secagg/comparison/logged-call';
import { type SkipReason } from '@secagg/comparison/skip-reasons';
import { InvalidValueError } from '@secagg/host/settings/text-value';
import { type FileRow, normaliseName } from '@secagg/row-files';
import { type Columns, PROMPT_COLUMNS, recordColumns, splitNames } from './prompt-columns';

type Fields = Readonly<Record<string, unknown>>;

/**
 * @param named the values of `--column`
 * @param columns receives the columns that are used and ignored
 */
export function readRow({ place, value }: FileRow, named: readonly string[], columns: Columns): Sample | SkipReason {
  if (value === undefined) return 'too_large';
  if (typeof value === 'string') return readPlainPrompt(value, undefined);
  const fields = Object.fromEntries(
    Object.entries(toFields(value)).map(([name, field]) => [normaliseName(name), field]),
  );
  const names = splitNames(named, (name) => Object.hasOwn(fields, name));
  const parts = selectTextColumns(fields, names);
  if (parts.length > 0) {
    const system = ['system', 'system_prompt'].find((name) => isText(fields[name]) && !parts.includes(name));
    recordColumns(columns, fields, system ? [system, ...parts] : parts);
    return readPlainPrompt(
      formatCell(
        parts.map((name) => fields[name]),
        place,
      ),
      system && fields[system],
    );
  }
  if ('call_type' in fields || 'model_parameters' in fields) return readSample(fields);
  const { body, url, messages, input } = fields;
  if (body !== undefined) {
    if (typeof url === 'string' && !url.endsWith('/chat/completions')) return 'not_chat';
    recordColumns(columns, { ...fields, method: null, url: null }, ['body']);
    return readChat(toFields(body), 'messages', columns);
  }
  if (Array.isArray(messages)) return readChat(fields, 'messages', columns);
  // Preference data has its conversation in `input.messages` (OpenAI) or in `prompt` (Hugging Face).
  if (Array.isArray(toFields(input).messages)) {
    recordColumns(columns, fields, ['input']);
    return readChat(toFields(input), 'messages', columns);
  }
  const [column = PROMPT_COLUMNS[0]] = names;
  if (Array.isArray(fields[column])) return readChat(fields, column, columns);
  const hint =
    'custom_id' in fields
      ? "pass the batch's input file instead of its output"
      : `expected messages, body or ${column}`;
  throw new InvalidValueError(`has no prompt in ${place}; ${hint}`);
}

/** Returns the columns that form the user's message, or none if the row has a whole conversation instead. */
function selectTextColumns(fields: Fields, names: readonly string[]): string[] {
  if (names.length > 1) return names.filter((name) => Object.hasOwn(fields, name));
  const isPlain = (name: string): boolean => typeof fields[name] === 'string' || fields[name] === null;
  if (names.length === 1) return names.filter(isPlain);
  const column = PROMPT_COLUMNS.find(isPlain);
  if (column === undefined || Array.isArray(fields.messages)) return [];
  // In Alpaca's format, `input` is only the material to which `instruction` applies.
  return column === 'input' && isPlain('instruction') ? ['instruction', column] : [column];
}

/** Writes a list, such as retrieved passages, as paragraphs. */
function formatCell(value: unknown, place: string): string {
  if (value === null || typeof value === 'string') return value ?? '';
  if (Array.isArray(value))
    return value
      .map((item) => formatCell(item, place))
      .filter(isText)
      .join('\n\n');
  if ('role' in toFields(value) && 'content' in toFields(value))
    throw new InvalidValueError(
      `has messages in ${place}, which --column cannot combine; move the other text into them`,
    );
  return JSON.stringify(value);
}

const isText = (value: unknown): value is string => typeof value === 'string' && value.trim() !== '';

function readPlainPrompt(prompt: string, system: unknown): Sample | SkipReason {
  if (!isText(prompt)) return 'no_content';
  const instructions = isText(system) ? [{ role: 'system', content: system.trim() }] : [];
  const request = readRequest([...instructions, { role: 'user', content: prompt.trim() }], {});
  return typeof request === 'string' ? request : { request };
}

/** @param column the field that contains the messages */
function readChat(body: Fields, column: string, columns: Columns): Sample | SkipReason {
  if (body.mock_response) return 'mock_response';
  if (body.guardrails) return 'guardrail';
  const messages: unknown[] = Array.isArray(body[column]) ? body[column] : [];
  // A fine-tuning example ends with its reference answer, which the models must not see.
  const end = messages.findLastIndex((message) => toFields(message).role !== 'assistant') + 1;
  // Anthropic's format has the system prompt next to the messages.
  const hasSystem =
    end > 0 && (isText(body.system) || Array.isArray(body.system)) && toFields(messages[0]).role !== 'system';
  const instructions = hasSystem ? [{ role: 'system', content: body.system }] : [];
  const request = readRequest([...instructions, ...messages.slice(0, end)], body);
  if (typeof request === 'string') return request;
  recordColumns(columns, body, [column, ...Object.keys(request), ...(hasSystem ? ['system'] : [])]);
  return { request };
}
