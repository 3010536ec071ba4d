// Reads a column of numbers from a CSV file, as Excel, LibreOffice, Numbers or Google Sheets saves it.
import { readFileSync } from 'node:fs';
import { TextDecoder } from 'node:util';
import { parse } from 'csv-parse/sync';

const TOTAL_LABEL = /^(grand |sub)?(totals?|sum):?$/i;

function readText(file) {
  const bytes = readFileSync(file);
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes).replace(/\r\n?/g, '\n');
  } catch {
    throw new Error(`${file} is not saved as UTF-8; in Excel, save it as "CSV UTF-8"`);
  }
}

/** The locale decides what "1,250" means. A guess from the data would let one row change the values of all others. */
function createNumberParser(locale) {
  if (Intl.NumberFormat.supportedLocalesOf(locale).length === 0) throw new Error(`unknown locale ${locale}`);
  const [decimal, group] = (0.5).toLocaleString(locale).includes(',') ? [',', '.'] : ['.', ','];
  const whole = `\\d+|[1-9]\\d{0,2}(?:[${group}\\s'’]\\d{2,3})*[${group}\\s'’]\\d{3}`;
  const pattern = new RegExp(`^(-?)(${whole})(?:[${decimal}](\\d+))?(e[+-]?\\d+)?$`, 'i');
  return (cell) => {
    const plain = cell.replace(/\s*\p{Sc}\s*/u, '').replaceAll('\u2212', '-');
    const [, sign, digits, fraction = '0', exponent = ''] = pattern.exec(plain) ?? [];
    return digits ? Number(`${sign}${digits.replace(/\D/g, '')}.${fraction}${exponent}`) : NaN;
  };
}

/** Returns the numbers in a column, and how many of its cells are empty. Throws if a cell contains anything else. */
export function readColumn(file, column, locale) {
  const text = readText(file);
  const declared = /^sep=(.)\n/i.exec(text)?.[1];
  const options = { from_line: declared ? 2 : 1, skip_empty_lines: true, relax_quotes: true };
  const isColumn = (name) => name.trim().toLowerCase() === column.trim().toLowerCase();
  const findColumn = (delimiter) => parse(text, { ...options, delimiter, to: 1 })[0]?.findIndex(isColumn) ?? -1;
  // Only the header selects the delimiter. The comma comes last, because a single column may have decimal commas.
  const delimiter = (declared ? [declared] : ['\t', ';', ',']).find((candidate) => findColumn(candidate) >= 0);
  if (!delimiter)
    throw new Error(`the first row of ${file} has no column "${column}"; the header must come first, in UTF-8`);

  const index = findColumn(delimiter);
  const parseNumber = createNumberParser(locale);
  const rows = parse(text, { ...options, delimiter, from: 2, info: true, relax_column_count_less: true });
  const filled = rows.filter(({ record }) => record[index]?.trim());
  const values = filled.map(({ record, info }) => {
    if (TOTAL_LABEL.test(record[0].trim()))
      throw new Error(`${file}, line ${info.lines}: remove the row of totals, which would count as a value`);
    const value = parseNumber(record[index].trim());
    if (Number.isFinite(value)) return value;
    const expected = `a number such as ${(-1234.5).toLocaleString(locale)} for the locale ${locale}`;
    throw new Error(`${file}, line ${info.lines}: expected ${expected}, without a unit, or an empty cell`);
  });
  return { values, empty: rows.length - filled.length };
}
