/** Shows the gateway's own values for the models that the fleet has not published. */
import { usePolled } from '@secagg/dashboard/api/request';
import { listColumns, toOwnRow } from '@secagg/dashboard/models/rows';
import {
  BUSIEST_FIRST,
  getGroupTitle,
  getRowKey,
  groupByTask,
  needsGroups,
  type TaskRow,
} from '@secagg/dashboard/models/task-groups';
import { buildValueColumns } from '@secagg/dashboard/models/value-column';
import { formatCount } from '@secagg/dashboard/parts/format';
import { Empty, Footnotes, Loaded, Panel } from '@secagg/dashboard/parts/panel';
import { Table } from '@secagg/dashboard/parts/table';
import { formatDuration, HOUR_MS, type OwnValues, QUANTITY_BY_NAME } from '@secagg/schema/internal';
import { type JSX } from 'preact';

const POLL_MS = 5000;

interface Props {
  /** The models that have values in the fleet's table. The panel shows only the others. */
  readonly fleetModels: ReadonlySet<string> | undefined;
  /** Precomputed signals yield no own values, so an empty table would not mean that the gateway is silent. */
  readonly sendsSignals?: boolean;
}

export function OwnValuesPanel({ fleetModels, sendsSignals }: Props): JSX.Element | null {
  const values = usePolled<OwnValues>('/v1/own-values', POLL_MS);
  const period = values.data && `last ${formatDuration(values.data.hours * HOUR_MS)}`;
  const hasResult = Boolean(fleetModels?.size);
  const pairs = values.data?.pairs.filter(({ model }) => !fleetModels?.has(model)) ?? [];
  if ((hasResult || sendsSignals) && pairs.length === 0) return null;
  return (
    <div class="models">
      <Panel id="own-values" title="Your own values" aside={period}>
        <Loaded from={values}>{(known) => <Values {...known} pairs={pairs} hasResult={hasResult} />}</Loaded>
      </Panel>
    </div>
  );
}

function Values({
  pairs,
  omitted_pairs: omitted,
  hasResult,
}: OwnValues & { readonly hasResult: boolean }): JSX.Element {
  if (pairs.length === 0)
    return (
      <Empty title="Your gateway has not reported any requests yet">
        This table shows your own values until the fleet's first result arrives.
      </Empty>
    );
  const rows = pairs.map((pair) => ({ ...toOwnRow(pair), task: pair.task }));
  const columns = listColumns(rows);
  return (
    <>
      <Table<TaskRow>
        panel="own-values"
        rows={groupByTask(rows, BUSIEST_FIRST).flat()}
        keyOf={getRowKey}
        groupOf={needsGroups(rows) ? getGroupTitle : undefined}
        columns={[
          { title: 'Model', kind: 'head', cell: ({ name }) => name },
          ...buildValueColumns(columns, 'total_samples'),
        ]}
      />
      <p class="note">
        These values come only from your gateway
        {hasResult
          ? ", because the fleet's table has none under these names."
          : ", and the fleet's first result will replace them."}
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
