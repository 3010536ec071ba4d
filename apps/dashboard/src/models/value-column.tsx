/** Renders the values in the tables of models and tasks. */
import { type ComponentChildren } from 'preact';
import { type Column } from '../parts/table';
import { type Cell, COLUMNS, type ColumnName, type Row } from './rows';

export function renderCell(cell: Cell | undefined): ComponentChildren {
  if (!cell) return '–';
  const [value, interval] = cell.text.split(/(?= [±(])/);
  return (
    <>
      {value}
      <small>{cell.detail ?? interval}</small>
    </>
  );
}

/** @param primary The only column of values that a phone shows. */
export const buildValueColumn = (column: ColumnName, primary: ColumnName): Column<Row> => ({
  title: COLUMNS[column].title,
  kind: column === primary ? 'number' : 'number secondary',
  cell: ({ cells }) => renderCell(cells[column]),
});
