/** Selects the header of a CSV file of prompts, which may follow a title or other notes. */
import { InvalidValueError } from '@secagg/host/settings/text-value';
import { type CsvHeader, type HeaderCandidate } from '@secagg/row-files';
import { PROMPT_COLUMNS, splitNames } from './prompt-columns';

const POSSIBLE_TITLE = /^[\W_]*prompts[\W_]*$/;

/**
 * @param named the values of `--column`
 * @throws InvalidValueError if none of the first lines names a prompt column
 */
export function selectPromptHeader(candidates: readonly HeaderCandidate[], named: readonly string[]): CsvHeader {
  // A column's name can contain a comma if the header has another delimiter.
  const isWholeName = (name: string): boolean =>
    candidates.some(({ delimiter, names }) => delimiter !== ',' && names.length > 1 && names.includes(name));
  const usedColumns = named.length > 0 ? splitNames(named, isWholeName) : PROMPT_COLUMNS;
  const headers = candidates.filter(({ names, continuesTable }) => {
    // Below another row of a table, a common word such as "question" is more likely a value than a column's name.
    const accepted = continuesTable ? usedColumns.slice(0, 1) : usedColumns;
    return names.some((name) => accepted.includes(name));
  });
  if (headers.length === 0)
    throw new InvalidValueError(
      `is neither JSON nor CSV with a column named ${usedColumns.join(', ')}; name the prompt column with --column`,
    );

  // A line that contains only "Prompts" is a title if a header with several columns follows it.
  const [first] = headers;
  const next = headers.find(({ line }) => line > first.line);
  const isTitle = next && POSSIBLE_TITLE.test(first.names.join()) && next.names.filter(Boolean).length > 1;
  return { ...(isTitle ? next : first), usedColumns };
}
