/** Shows the models of each task in one sortable table. Selecting a row expands its details. */
import { type PublishedSignal } from '@secagg/coordinator-api';
import { type OwnSuccess, type RegressionReport } from '@secagg/schema/internal';
import { type JSX } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import { UNTIL_CHANGED, usePolled } from '../api/request';
import { formatCount, formatDate, formatRounds } from '../parts/format';
import { Footnotes, Loaded } from '../parts/panel';
import { Select } from '../parts/select';
import { type Column, Table } from '../parts/table';
import { type FleetRow, listFleetRows } from './fleet-rows';
import { ModelDetails } from './model-details';
import { type LowerModel, OWN_POLL_MS, type OwnValuesView, type SlowerPair } from './own-values';
import { countRounds, type Period, PERIOD_LABELS } from './periods';
import { buildTaskPlot } from './plot-points';
import { COLUMNS, type ColumnName, findLatency, findPrimary, listColumns, type Order, type Row } from './rows';
import { describeGaps, explainComparison, explainValues, SLOWER_NOTE } from './table-notes';
import { BUSIEST_FIRST, getGroupTitle, getRowKey, groupByTask, needsGroups } from './task-groups';
import { TaskPlots } from './task-plot';
import { buildValueColumns } from './value-column';
import { describeClearDifference } from './wording';

/** The most that a service pools. */
const MAX_ROUNDS = 100;
const MAX_MODELS_PER_TASK = 50;
/** Below a longer table, a reader would not notice the plot. */
const SCREEN_ROWS = 8;

export interface ModelsProps {
  /** Undefined until the report has loaded. The rows then have no alarms, histories or win rates. */
  readonly report: RegressionReport | undefined;
  /** The service's signal route, or undefined if it has no result yet. */
  readonly signalPath: string | undefined;
  /** The values are fetched again when this round changes. */
  readonly round: number | undefined;
  /** Only a node has own values, which it can compare with those of the other members. */
  readonly ownValues?: OwnValuesView;
  readonly lowerModels?: readonly LowerModel[] | undefined;
  readonly slowerPairs?: readonly SlowerPair[] | undefined;
}

export function ModelsTable({
  report,
  signalPath,
  round,
  ownValues,
  lowerModels,
  slowerPairs,
}: ModelsProps): JSX.Element {
  const [period, setPeriod] = useState<Period>('week');
  const [order, setOrder] = useState(BUSIEST_FIRST);
  const [selected, setSelected] = useState<string>();
  // The first report usually names the same round, so its arrival does not repeat the expensive requests.
  const version = `${round} ${report?.latest?.round ?? round}`;
  const all = usePolled<PublishedSignal>(signalPath && `${signalPath}?rounds=${MAX_ROUNDS}`, UNTIL_CHANGED, version);
  const available = all.data?.pooled;
  const count = countRounds(available, period);
  const isPart = available !== undefined && count < available.rounds.length + available.skipped.length;
  const part = usePolled<PublishedSignal>(isPart ? `${signalPath}?rounds=${count}` : undefined, UNTIL_CHANGED, version);
  const shown = isPart ? part : all;
  const ownPath = ownValues && available?.models ? `/v1/own-values/success?rounds=${count}` : undefined;
  const { data: own } = usePolled<OwnSuccess>(ownPath, OWN_POLL_MS, version);
  const view = {
    report,
    own,
    order,
    selected,
    ownValues,
    lowerModels,
    slowerPairs,
    onOrder: setOrder,
    onSelect: setSelected,
  };
  return (
    <div class="model-results">
      {available?.models ? (
        <div class="period">
          <Select name="Period of the table" value={period} options={PERIOD_LABELS} onChange={setPeriod} />
          <span class="aside">{describeRounds(shown.data?.pooled)}</span>
        </div>
      ) : null}
      {signalPath ? <Loaded from={shown}>{(result) => <Rows {...view} result={result} />}</Loaded> : <Rows {...view} />}
    </div>
  );
}

const orderBestFirst = (by: Order['by']): Order => ({
  by,
  isAscending: by === 'name' || COLUMNS[by].isLowerBetter === true,
});

function describeRounds(pooled: PublishedSignal['pooled']): string {
  if (!pooled?.timestamps) return '';
  const { rounds, timestamps, skipped } = pooled;
  const dates = new Set([timestamps[timestamps.length - 1], timestamps[0]].map((time) => formatDate(time, 'short')));
  const omitted = skipped.length > 0 ? `, without ${skipped.length} that cannot be combined` : '';
  return `${formatRounds(rounds.length)}, ${[...dates].join(' to ')}${omitted}`;
}

interface RowsProps {
  readonly report: RegressionReport | undefined;
  readonly result?: PublishedSignal;
  readonly own: OwnSuccess | undefined;
  readonly order: Order;
  readonly selected: string | undefined;
  readonly ownValues: OwnValuesView | undefined;
  readonly lowerModels: ModelsProps['lowerModels'];
  readonly slowerPairs: ModelsProps['slowerPairs'];
  readonly onOrder: (order: Order) => void;
  readonly onSelect: (key: string | undefined) => void;
}

function Rows({
  report,
  result,
  own,
  order: chosen,
  selected,
  ownValues,
  lowerModels,
  slowerPairs,
  onOrder,
  onSelect,
}: RowsProps): JSX.Element {
  // The page renders every second, to update its clocks.
  const rows = useMemo(() => listFleetRows({ report, result, own }), [report, result, own]);
  const gaps = useMemo(() => describeGaps(rows, report, result), [rows, report, result]);
  const plots = useMemo(() => groupByTask(rows, BUSIEST_FIRST).flatMap((group) => buildTaskPlot(group) ?? []), [rows]);
  const gapNote = gaps ? <p class="note">{gaps}</p> : null;
  if (rows.length === 0) return <>{gapNote}</>;

  const isGrouped = needsGroups(rows);
  const columns = listColumns(rows);
  const order = chosen.by === 'name' || columns.includes(chosen.by) ? chosen : orderBestFirst('name');
  const sortBy = (by: Order['by']): Pick<Column<Row>, 'order' | 'onSort'> =>
    by === order.by
      ? {
          order: order.isAscending ? 'ascending' : 'descending',
          onSort: () => onOrder({ by, isAscending: !order.isAscending }),
        }
      : { onSort: () => onOrder(orderBestFirst(by)) };
  const shown = groupByTask(rows, order).flatMap((group) => group.slice(0, MAX_MODELS_PER_TASK));
  const isSlower = (row: FleetRow): boolean =>
    slowerPairs?.some(({ model, task }) => model === row.name && task === row.task) ?? false;
  const renderName = (row: FleetRow): JSX.Element => (
    <>
      <button
        type="button"
        aria-label={isGrouped ? `${row.name}, ${row.task ?? 'all tasks'}` : undefined}
        aria-expanded={getRowKey(row) === selected}
        onClick={() => onSelect(getRowKey(row) === selected ? undefined : getRowKey(row))}
      >
        {row.name}
      </button>
      <Labels
        row={row}
        lower={lowerModels?.find(({ model }) => model === row.name)}
        isSlower={isSlower(row)}
        isGrouped={isGrouped}
      />
    </>
  );
  // The own success replaces a phone's fixed latency column, so latency is the initial choice.
  const prefersLatency = chosen === BUSIEST_FIRST && columns.includes('own_success');
  const primary = (prefersLatency && findLatency(columns)) || findPrimary(columns, order);
  const comparisonNote = explainComparison(rows, plots.length > 0);
  const titles = Object.fromEntries(columns.map((column) => [column, COLUMNS[column].title]));
  return (
    <>
      {plots.length > 0 && shown.length > SCREEN_ROWS ? (
        <a class="plot-link" href="#task-plot">
          Go to the plot
        </a>
      ) : null}
      <label class="sort">
        Column{' '}
        <Select
          name="Column"
          value={primary}
          options={titles as Record<ColumnName, string>}
          onChange={(by) => onOrder(orderBestFirst(by))}
        />
      </label>
      <Table<FleetRow>
        panel="models"
        rows={shown}
        keyOf={getRowKey}
        groupOf={isGrouped ? getGroupTitle : undefined}
        noteOf={(row) =>
          getRowKey(row) === selected ? (
            <ModelDetails
              row={row}
              isGrouped={isGrouped}
              hasReport={report !== undefined}
              result={result}
              ownValues={ownValues}
            />
          ) : undefined
        }
        columns={[
          { title: 'Model', kind: 'head', cell: renderName, ...sortBy('name') },
          ...buildValueColumns(columns, primary).map((column) => ({ ...column, ...sortBy(column.name) })),
        ]}
      />
      {comparisonNote ? <p class="note">{comparisonNote}</p> : null}
      {rows.length > shown.length ? (
        <p class="note">
          The table shows the first {MAX_MODELS_PER_TASK} models of each task, and omits{' '}
          {formatCount(rows.length - shown.length)}.
        </p>
      ) : null}
      {ownValues && result?.pooled?.models ? (
        <p class="note">
          {shown.some(isSlower) ? `${SLOWER_NOTE} ` : ''}Select a model to compare all of your values with the other
          members'.
        </p>
      ) : null}
      {gapNote}
      <Footnotes>{explainValues(rows, result)}</Footnotes>
      {plots.length > 0 ? <TaskPlots plots={plots} isGrouped={isGrouped} /> : null}
    </>
  );
}

interface LabelsProps {
  readonly row: FleetRow;
  readonly lower: LowerModel | undefined;
  readonly isSlower: boolean;
  readonly isGrouped: boolean;
}

/** A finding about a whole model appears on each of its rows, but need not apply to every task. */
function Labels({ row: { regressions, coverage }, lower, isSlower, isGrouped }: LabelsProps): JSX.Element {
  const scope = isGrouped ? ' overall' : '';
  return (
    <>
      {coverage ? <small>{coverage}</small> : null}
      {regressions.length > 0 ? (
        <small class="worse">has become worse{regressions.some(({ task }) => task !== null) ? '' : scope}</small>
      ) : null}
      {lower ? <small class="worse">{describeClearDifference(lower.measures, 'lower') + scope}</small> : null}
      {isSlower ? <small class="worse">{describeClearDifference(['latency_p50'], 'higher')}</small> : null}
    </>
  );
}
