/** Selects the gateway's own rows that the fleet's table does not replace. */
import { type Cell, listColumns, toOwnRow } from '@secagg/dashboard/models/rows';
import { getRowKey, type TaskRow } from '@secagg/dashboard/models/task-groups';
import { type OwnValues } from '@secagg/schema/internal/own-values';

const hasValue = (cell: Cell | undefined): boolean => cell?.sortValue !== undefined;

/**
 * Omits a pair only if the fleet's row includes this gateway's requests, and has a value for each of its measures. The
 * rule compares cells, so it does not depend on why a value is absent.
 */
export function listUnpublishedRows(pairs: OwnValues['pairs'], fleetRows: readonly TaskRow[]): TaskRow[] {
  const cellsByKey = new Map(fleetRows.map((row) => [getRowKey(row), row.cells]));
  return pairs
    .map((pair) => ({ ...toOwnRow(pair), task: pair.task }))
    .filter((row) => {
      const cells = cellsByKey.get(getRowKey(row));
      return !cells?.own_success || !listColumns([row]).every((column) => hasValue(cells[column]));
    });
}
