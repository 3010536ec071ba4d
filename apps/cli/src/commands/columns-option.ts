/** The option with which `preview` and `send` map a table's columns. */
import { COLUMNS_OPTION, type ColumnMap, parseColumnMap } from '@secagg/call-logs';
import { asArgument } from '../base/parse';

export const columnsOption = [
  COLUMNS_OPTION.flags,
  COLUMNS_OPTION.help,
  (text: string, before?: ColumnMap): ColumnMap => asArgument(() => parseColumnMap(text, before)),
] as const;
