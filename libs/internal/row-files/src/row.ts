/** The default limit on one row, which bounds a reader's memory. */
export const MAX_ROW_BYTES = 4 * 1024 * 1024;

export interface FileRow {
  /** Counts the rows from 1, without headers and blank lines. */
  readonly number: number;
  /** The row's location for an error message, such as `line 3` or `row 2 (line 1)`. */
  readonly place: string;
  /**
   * A JSON value, or an object that maps a CSV file's normalised column names to the cells. Undefined if a JSON row
   * exceeds the size limit.
   */
  readonly value: unknown;
}
