/** Shows the gateway's own values until the fleet has published values. */
import { COST_NOTE, type OwnValues } from '@secagg/schema/internal';
import { type JSX } from 'preact';
import { usePolled } from '../api/request';
import { listColumns, toProfileRow } from '../models/rows';
import { buildValueColumn } from '../models/value-column';
import { formatCount, formatDuration } from '../parts/format';
import { Empty, Loaded, Panel } from '../parts/panel';
import { Table } from '../parts/table';

const POLL_MS = 5000;

export function OwnValuesPanel(): JSX.Element {
  const values = usePolled<OwnValues>('/v1/own-values', POLL_MS);
  const period = values.data && `last ${formatDuration(values.data.hours * 3_600_000)}`;
  return (
    <div class="models">
      <Panel id="own-values" title="Your own values" aside={period}>
        <Loaded from={values}>{(known) => <Values {...known} />}</Loaded>
      </Panel>
    </div>
  );
}

function Values({ models, omitted_models: omitted }: OwnValues): JSX.Element {
  if (models.length === 0)
    return (
      <Empty title="Your gateway has not reported any requests yet">
        This table shows your own values until the fleet's first result arrives.
      </Empty>
    );
  const rows = models.map(toProfileRow);
  const columns = listColumns(rows);
  return (
    <>
      <Table
        panel="own-values"
        rows={rows}
        keyOf={({ name }) => name}
        columns={[
          { title: 'Model', kind: 'head', cell: ({ name }) => name },
          ...columns.map((column) => buildValueColumn(column, 'success_rate')),
        ]}
      />
      <p class="note">
        These values come only from your gateway, and the fleet's first result will replace them. Margins are 95%
        intervals. Latency covers only successful requests, and success omits outages that have ended.
        {columns.includes('cost_efficiency') ? ` ${COST_NOTE}` : ''}
        {omitted > 0 ? ` Further models that are not listed: ${formatCount(omitted)}.` : ''}
      </p>
    </>
  );
}
