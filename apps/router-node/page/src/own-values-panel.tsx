/** Shows the gateway's own values for the model–task pairs that the fleet's table does not fully cover. */
import { usePolled } from '@secagg/dashboard/api/request';
import { type ColumnName, getTitle, listColumns } from '@secagg/dashboard/models/rows';
import {
  BUSIEST_FIRST,
  getGroupTitle,
  getRowKey,
  groupByTask,
  needsGroups,
  type TaskRow,
} from '@secagg/dashboard/models/task-groups';
import { buildValueColumns } from '@secagg/dashboard/models/value-column.tsx';
import { formatCount } from '@secagg/dashboard/parts/format';
import { Footnotes, Loaded, Panel } from '@secagg/dashboard/parts/panel.tsx';
import { Select } from '@secagg/dashboard/parts/select.tsx';
import { Table } from '@secagg/dashboard/parts/table.tsx';
import { useView } from '@secagg/dashboard/view/current-view';
import { createNameFilter } from '@secagg/dashboard/view/name-filter';
import { formatDuration } from '@secagg/schema/internal/format-duration';
import { type OwnValues } from '@secagg/schema/internal/own-values';
import { QUANTITY_BY_NAME } from '@secagg/schema/internal/signal/quantities';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { type JSX } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import { listUnpublishedRows } from './unpublished-rows';

const ROWS_NOTE =
  "A row appears here if the fleet's table lacks it, one of its measures, or your part of its requests.";

const POLL_MS = 5000;
/** A phone has space for one more column, and the fleet most often lacks these measures. */
const PREFERRED_COLUMNS: readonly ColumnName[] = ['quality_score', 'cost_efficiency'];

interface Props {
  /** The rows of the fleet's table, or undefined if the fleet has published no values yet. */
  readonly fleetRows?: readonly TaskRow[];
}

export function OwnValuesPanel({ fleetRows }: Props): JSX.Element | null {
  const values = usePolled<OwnValues>('/v1/own-values', POLL_MS);
  const { models: filter } = useView();
  const hasResult = fleetRows !== undefined;
  const rows = useMemo(() => {
    // Only the fleet's table has a field for the filter.
    const isSelected = hasResult ? createNameFilter(filter) : () => true;
    return listUnpublishedRows(values.data?.pairs ?? [], fleetRows ?? []).filter(({ name }) => isSelected(name));
  }, [values.data, fleetRows, hasResult, filter]);
  const hasFailed = values.problem !== undefined && values.problem.code !== 'not_found' && !values.data;
  if (rows.length === 0 && !hasFailed) return null;
  const period = values.data && `last ${formatDuration(values.data.hours * HOUR_MS)}`;
  return (
    <div class="models">
      <Panel id="own-values" title="Your own values" aside={period}>
        <Loaded from={values}>
          {({ omitted_pairs: omitted }) => <Values rows={rows} omitted={omitted} hasResult={hasResult} />}
        </Loaded>
      </Panel>
    </div>
  );
}

interface ValuesProps {
  readonly rows: readonly TaskRow[];
  /** The number of pairs that exceed the response's limit. */
  readonly omitted: number;
  readonly hasResult: boolean;
}

function Values({ rows, omitted, hasResult }: ValuesProps): JSX.Element {
  const [chosen, setChosen] = useState<ColumnName>();
  const columns = listColumns(rows);
  const primary = [chosen, ...PREFERRED_COLUMNS].find((column) => column && columns.includes(column)) ?? columns[0];
  const titles = Object.fromEntries(columns.map((column) => [column, getTitle(column, columns)]));
  return (
    <>
      <label class="sort">
        Measure{' '}
        <Select
          name="Your measure"
          value={primary}
          options={titles as Record<ColumnName, string>}
          onChange={setChosen}
        />
      </label>
      <Table<TaskRow>
        panel="own-values"
        rows={groupByTask(rows, BUSIEST_FIRST).flat()}
        keyOf={getRowKey}
        groupOf={needsGroups(rows) ? getGroupTitle : undefined}
        columns={[
          { title: 'Model', kind: 'head', note: hasResult ? ROWS_NOTE : undefined, cell: ({ name }) => name },
          ...buildValueColumns(columns, primary),
        ]}
      />
      <p class="note">
        These values come only from your gateway.
        {hasResult ? '' : ' The fleet has no values to compare them with yet.'}
        {omitted > 0 ? ` Further model–task pairs that are not listed: ${formatCount(omitted)}.` : ''}
      </p>
      <Footnotes>
        The values are as measured, without noise. Latency covers only successful requests, and success omits outages
        that have ended.
        {columns.includes('cost_efficiency') ? ` ${QUANTITY_BY_NAME.cost_efficiency.note}` : ''}
      </Footnotes>
    </>
  );
}
