/** Tracks which columns reach the models, so that no part of a prompt is dropped silently. */
import { toFields } from '@secagg/comparison/logged-call';
import { normaliseName } from '@secagg/row-files';

/** In order of preference. */
export const PROMPT_COLUMNS = ['prompt', 'prompts', 'user_prompt', 'question', 'input', 'query', 'text'];
/** These columns contain letters, but are never part of a prompt. */
const LABEL_COLUMN = /(^|_)id$|^model$/;
const MAX_LISTED = 64;
const MAX_NAME_LENGTH = 80;

export interface Columns {
  readonly used: string[];
  /** The columns that had a value which was not sent, in at least one row. */
  readonly ignored: string[];
  readonly ignored_text: string[];
}

/** Splits the values of `--column` at commas, unless the file has a column with the whole name. */
export const splitNames = (names: readonly string[], exists: (name: string) => boolean): string[] =>
  names
    .flatMap((name) => (exists(normaliseName(name)) ? name : name.split(',')))
    .map(normaliseName)
    .filter(Boolean);

const hasLetters = (value: unknown): boolean =>
  typeof value === 'string' ? /\p{L}/u.test(value) : Object.values(toFields(value)).some(hasLetters);

export function recordColumns(columns: Columns, row: Readonly<Record<string, unknown>>, used: readonly string[]): void {
  for (const [name, value] of Object.entries(row)) {
    if (used.includes(name)) addName(columns.used, name);
    else if (value !== null && value !== '') {
      addName(columns.ignored, name);
      if (!LABEL_COLUMN.test(name) && hasLetters(value)) addName(columns.ignored_text, name);
    }
  }
}

function addName(names: string[], name: string): void {
  const shown = name.slice(0, MAX_NAME_LENGTH).replace(/\p{Cc}/gu, '?');
  if (names.length <= MAX_LISTED && !names.includes(shown)) names.push(names.length < MAX_LISTED ? shown : '…');
}

/** Returns nothing for a file without columns, such as a gateway's log. */
export const describeColumns = ({ used, ignored }: Columns): string[] =>
  used.length > 0 ? [`Columns used: ${used.join(', ')}. Columns ignored: ${ignored.join(', ') || 'none'}.`] : [];

export const describeIgnoredText = ({ ignored_text: names }: Columns): string[] =>
  names.length > 0
    ? [
        `The text in these columns is not sent to the models: ${names.join(', ')}. ` +
          "If it belongs to the prompt, list all of the prompt's columns with --column, separated by commas.",
      ]
    : [];
