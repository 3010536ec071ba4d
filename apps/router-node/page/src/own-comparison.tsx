/** Answers "is it the model, or is it me?" for the selected model on a node's page. */
import { usePolled } from '@secagg/dashboard/api/request';
import { explainLimits } from '@secagg/dashboard/models/rows';
import { type OwnComparison } from '@secagg/schema/internal/own-values';
import { type JSX } from 'preact';
import { OWN_POLL_MS, type OwnComparisonProps } from '@secagg/dashboard/models/own-values';
import { renderCell } from '@secagg/dashboard/models/value-column.tsx';
import { listComparisonRows, listUncomparedTasks } from './comparison-rows';
import { formatRounds } from '@secagg/dashboard/parts/format';
import { Loaded } from '@secagg/dashboard/parts/panel.tsx';
import { Table } from '@secagg/dashboard/parts/table.tsx';

const MIX_NOTE =
  'Apart from the requests, the values are weighted to the same mix of tasks and rounds, so they can differ from your ' +
  'plain averages. A difference is highlighted if chance does not explain it. Prompts, hosts and the hours within a ' +
  'round can still differ.';
const CARRIED_NOTE =
  'A row uses them only if it has no other values. It is then never highlighted, because the model may have changed in that time.';
const UNMATCHED_NOTE = 'If the others have too little matching data for a measure, your value is not weighted.';

export function OwnComparisonTable({ model, rounds, latestRound }: OwnComparisonProps): JSX.Element {
  const path = `/v1/own-values/comparison?model=${encodeURIComponent(model)}&rounds=${rounds}`;
  const comparison = usePolled<OwnComparison>(path, OWN_POLL_MS, latestRound);
  return (
    <div class="own-comparison">
      <h3 id="own-title">Your values next to the other members'</h3>
      <Loaded from={comparison}>{(known) => <Comparison comparison={known} />}</Loaded>
    </div>
  );
}

function Comparison({ comparison }: { comparison: OwnComparison }): JSX.Element {
  const { model, rounds, own, others, carried_since: since } = comparison;
  if (!own)
    return (
      <p class="note">This node has no record of your requests in the published values of {model} for this period.</p>
    );
  const rows = listComparisonRows(comparison);
  const limits = explainLimits(
    rows.flatMap((row) => [row.own, row.others]),
    own.latency_intervals !== undefined,
  );
  const uncompared = listUncomparedTasks(comparison);
  return (
    <>
      <Table
        panel="own"
        rows={rows}
        keyOf={({ title, task }) => `${title}:${task ?? ''}`}
        groupOf={
          rows.some(({ task }) => task) ? ({ title, task }) => (task ? `${title} by task` : 'All tasks') : undefined
        }
        columns={[
          {
            title: 'Measure',
            kind: 'head',
            cell: ({ title, task, badge }) => (
              <>
                {task ?? title}
                {badge ? <small class={badge.isWorse ? 'worse' : 'better'}>{badge.text}</small> : null}
                {badge?.hint ? <small>{badge.hint}</small> : null}
              </>
            ),
          },
          { title: 'You', kind: 'number', cell: (row) => renderCell(row.own) },
          { title: 'Others', kind: 'number', cell: (row) => renderCell(row.others) },
          { title: 'Difference', kind: 'number secondary', cell: (row) => renderCell(row.difference) },
        ]}
      />
      <p class="note">
        Both sides cover all published tasks and rounds in which you used {model} ({formatRounds(rounds.length)}).{' '}
        {others ? MIX_NOTE : 'The other members had too few requests for the noise.'}
        {others && rows.some((row) => !row.others) ? ` ${UNMATCHED_NOTE}` : ''}
        {since ? ` Carried values reach back to ${since.slice(0, 10)}. ${CARRIED_NOTE}` : ''}
        {uncompared.length > 0
          ? ` These tasks have too little data to compare latency or speed: ${uncompared.join(', ')}.`
          : ''}
        {limits && ` ${limits}`}
      </p>
    </>
  );
}
