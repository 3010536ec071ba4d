/** Shows the models of each task in one sortable table. Selecting a row expands its details. */
import { type PublishedSignal } from '@secagg/coordinator-api/published-signal';
import { type OwnSuccess } from '@secagg/schema/internal/own-values';
import { type RegressionReport } from '@secagg/schema/internal/regression-report';
import { type JSX } from 'preact';
import { useEffect, useMemo, useRef } from 'preact/hooks';
import { UNTIL_CHANGED, usePolled } from '../api/request';
import { Explained } from '../parts/explained';
import { formatCount } from '../parts/format';
import { Footnotes, Loaded } from '../parts/panel';
import { Select } from '../parts/select';
import { type Column, Table } from '../parts/table';
import { changeView, useView } from '../view/current-view';
import { useMarkedChanges } from './changed-values';
import { explainDashes } from './dashes';
import { type FleetRow, listFleetRows } from './fleet-rows';
import { LinkedModel } from './linked-model';
import { ModelDetails } from './model-details';
import { addOlderValues } from './older-values';
import { type LowerModel, OWN_POLL_MS, type OwnValuesView, type SlowerPair } from './own-values';
import { countRounds } from './periods';
import { buildTaskPlot } from './plot-points';
import {
  COLUMNS,
  type ColumnName,
  findLatency,
  findPrimary,
  getTitle,
  listColumns,
  type Order,
  type Row,
} from './rows';
import { TableControls } from './table-controls';
import {
  COVERAGE_NOTE,
  DATES_NOTE,
  describeGaps,
  explainColumn,
  explainValues,
  LOWER_NOTE,
  OWN_VALUES_NOTE,
  PROMPTS_NOTE,
  SLOWER_NOTE,
} from './table-notes';
import { BUSIEST_FIRST, getGroupTitle, getRowKey, groupByTask, needsGroups } from './task-groups';
import { TaskPlots } from './task-plot';
import { buildValueColumns } from './value-column';
import { arrangeRows, filterRows, MAX_MODELS_PER_TASK } from './visible-rows';
import { describeClearDifference } from './wording';

/** The most that a service pools. */
const MAX_ROUNDS = 100;
/** Below a longer table, a reader would not notice the plot. */
const SCREEN_ROWS = 8;

export interface ModelsProps {
  /** Undefined until the report has loaded. The rows then have no alarms or win rates. */
  readonly report: RegressionReport | undefined;
  /** The service's signal route, or undefined if it has no result yet. */
  readonly signalPath: string | undefined;
  /** The values are fetched again when this round changes. */
  readonly round: number | undefined;
  /** Only a node has own values, which it can compare with those of the other members. */
  readonly ownValues?: OwnValuesView;
  readonly lowerModels?: readonly LowerModel[] | undefined;
  readonly slowerPairs?: readonly SlowerPair[] | undefined;
  /** Receives the rows of the selected period, once their requests have succeeded or failed. */
  readonly onRows?: (rows: readonly FleetRow[]) => void;
}

export function ModelsTable({ report, signalPath, round, onRows, ...findings }: ModelsProps): JSX.Element {
  const { period, models, task, open } = useView();
  // The first report usually names the same round, so its arrival does not repeat the expensive requests.
  const version = `${round} ${report?.latest?.round ?? round}`;
  const all = usePolled<PublishedSignal>(signalPath && `${signalPath}?rounds=${MAX_ROUNDS}`, UNTIL_CHANGED, version);
  const available = all.data?.pooled;
  const count = countRounds(available, period);
  const isPart = available !== undefined && count < available.rounds.length + available.skipped.length;
  const part = usePolled<PublishedSignal>(isPart ? `${signalPath}?rounds=${count}` : undefined, UNTIL_CHANGED, version);
  const shown = isPart ? part : all;
  const ownPath = findings.ownValues && available?.models ? `/v1/own-values/success?rounds=${count}` : undefined;
  const { data: own, problem: ownProblem } = usePolled<OwnSuccess>(ownPath, OWN_POLL_MS, version);
  const older = period === 'week' && isPart ? available.older : undefined;
  const result = useMemo(() => shown.data && addOlderValues(shown.data, older), [shown.data, older]);
  const isLoaded = result !== undefined || signalPath === undefined;
  // The page renders every second, to update its clocks.
  const rows = useMemo(() => (isLoaded ? listFleetRows({ report, result, own }) : []), [isLoaded, report, result, own]);
  const marked = useMarkedChanges(rows, result, signalPath, version);
  const explained = useMemo(() => {
    const columns = listColumns(marked);
    return marked.map((row) => explainDashes(row, columns, result));
  }, [marked, result]);
  const { matching, summary } = useMemo(() => filterRows(explained, { models, task }), [explained, models, task]);
  useScrollToLinkedRow(rows.length > 0);
  const isSettled = isLoaded ? ownPath === undefined || Boolean(own ?? ownProblem) : shown.problem !== undefined;
  useEffect(() => {
    if (isSettled) onRows?.(rows);
  }, [isSettled, rows, onRows]);
  const lacksOpenRow = open !== undefined && result !== undefined && !rows.some((row) => getRowKey(row) === open);
  const table = <Rows {...{ report, signalPath, version, result, rows, matching }} {...findings} />;
  return (
    <div class="model-results">
      <TableControls
        hasPeriods={available?.models !== undefined}
        pooled={result?.pooled}
        rows={rows}
        filterSummary={rows.length > 0 ? summary : ''}
      />
      {lacksOpenRow ? <LinkedModel rowKey={open} {...{ report, signalPath, version }} /> : null}
      {signalPath ? <Loaded from={shown}>{() => table}</Loaded> : table}
    </div>
  );
}

/** Shows the row that a link opens, unless the reader or the browser has already scrolled. */
function useScrollToLinkedRow(hasRows: boolean): void {
  const hasScrolled = useRef(false);
  useEffect(() => {
    if (!hasRows || hasScrolled.current) return;
    hasScrolled.current = true;
    const button = document.querySelector('.model-results [aria-expanded="true"]');
    if (button && scrollY === 0 && button.getBoundingClientRect().top > innerHeight / 2) button.scrollIntoView();
  }, [hasRows]);
}

const orderBestFirst = (by: Order['by']): Order => ({
  by,
  isAscending: by === 'name' || COLUMNS[by].isLowerBetter === true,
});

interface RowsProps extends Omit<ModelsProps, 'round' | 'onRows'> {
  /** Changes with each new round. */
  readonly version: string;
  readonly result: PublishedSignal | undefined;
  readonly rows: readonly FleetRow[];
  /** The rows that match the filter. */
  readonly matching: readonly FleetRow[];
}

function Rows({
  report,
  signalPath,
  version,
  result,
  rows,
  matching,
  ownValues,
  lowerModels,
  slowerPairs,
}: RowsProps): JSX.Element {
  const { order: chosen = BUSIEST_FIRST, open } = useView();
  const gaps = useMemo(() => describeGaps(rows, report, result), [rows, report, result]);
  const plots = useMemo(
    () => groupByTask(matching, BUSIEST_FIRST).flatMap((group) => buildTaskPlot(group) ?? []),
    [matching],
  );
  const gapNote = gaps ? <p class="note">{gaps}</p> : null;
  if (matching.length === 0) return <>{gapNote}</>;

  const isGrouped = needsGroups(rows);
  const columns = listColumns(rows);
  const order = chosen.by === 'name' || columns.includes(chosen.by) ? chosen : orderBestFirst('name');
  const onOrder = (changed: Order): void => changeView({ order: changed });
  const sortBy = (by: Order['by']): Pick<Column<Row>, 'order' | 'onSort'> =>
    by === order.by
      ? {
          order: order.isAscending ? 'ascending' : 'descending',
          onSort: () => onOrder({ by, isAscending: !order.isAscending }),
        }
      : { onSort: () => onOrder(orderBestFirst(by)) };
  const shown = arrangeRows(matching, order, open);
  const isSlower = (row: FleetRow): boolean =>
    slowerPairs?.some(({ model, task }) => model === row.name && task === row.task) ?? false;
  const renderName = (row: FleetRow): JSX.Element => (
    <>
      <button
        type="button"
        aria-label={isGrouped ? `${row.name}, ${row.task ?? 'all tasks'}` : undefined}
        aria-expanded={getRowKey(row) === open}
        onClick={() => changeView({ open: getRowKey(row) === open ? undefined : getRowKey(row) })}
      >
        {row.name}
      </button>
      <Labels
        row={row}
        lower={isUsedByGateway(row) ? lowerModels?.find(({ model }) => model === row.name) : undefined}
        isSlower={isSlower(row)}
        isGrouped={isGrouped}
      />
    </>
  );
  // The own success replaces a phone's fixed latency column, so latency is the initial choice.
  const prefersLatency = chosen === BUSIEST_FIRST && columns.includes('own_success');
  const primary = (prefersLatency && findLatency(columns)) || findPrimary(columns, order);
  const nameNote = ownValues && result?.pooled?.models ? `${OWN_VALUES_NOTE} ${PROMPTS_NOTE}` : PROMPTS_NOTE;
  const titles = Object.fromEntries(columns.map((column) => [column, getTitle(column, columns)]));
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
          getRowKey(row) === open ? (
            <ModelDetails
              row={row}
              isGrouped={isGrouped}
              signalPath={signalPath}
              version={version}
              report={report}
              result={result}
              ownValues={ownValues}
            />
          ) : undefined
        }
        columns={[
          { title: 'Model', kind: 'head', note: nameNote, cell: renderName, ...sortBy('name') },
          ...buildValueColumns(columns, primary).map((column) => ({
            ...column,
            note: explainColumn(column.name, rows, result),
            ...sortBy(column.name),
          })),
        ]}
      />
      {matching.length > shown.length ? (
        <p class="note">
          The table shows the first {MAX_MODELS_PER_TASK} models of each task, and any others that are marked or have
          become worse. Use the filter to find the {formatCount(matching.length - shown.length)} that it omits.
        </p>
      ) : null}
      {gapNote}
      <Footnotes>{explainValues(result)}</Footnotes>
      {plots.length > 0 ? <TaskPlots plots={plots} isGrouped={isGrouped} /> : null}
    </>
  );
}

/** A row for all tasks has no own success, but includes every task that the gateway used. */
const isUsedByGateway = ({ task, cells }: FleetRow): boolean =>
  task === undefined || cells.own_success?.sortValue !== undefined;

interface LabelsProps {
  readonly row: FleetRow;
  readonly lower: LowerModel | undefined;
  readonly isSlower: boolean;
  readonly isGrouped: boolean;
}

/** A finding about a whole model appears on each of its rows, but need not apply to every task. */
function Labels({ row: { regressions, coverage, dates }, lower, isSlower, isGrouped }: LabelsProps): JSX.Element {
  const scope = isGrouped ? ' overall' : '';
  return (
    <>
      {coverage ? (
        <small>
          <Explained note={dates ? DATES_NOTE : COVERAGE_NOTE}>{coverage}</Explained>
        </small>
      ) : null}
      {regressions.length > 0 ? (
        <small class="worse">has become worse{regressions.some(({ task }) => task !== null) ? '' : scope}</small>
      ) : null}
      {lower ? (
        <small class="worse">
          <Explained note={LOWER_NOTE}>{describeClearDifference(lower.measures, 'lower') + scope}</Explained>
        </small>
      ) : null}
      {isSlower ? (
        <small class="worse">
          <Explained note={SLOWER_NOTE}>{describeClearDifference(['latency_p50'], 'higher')}</Explained>
        </small>
      ) : null}
      {lower || isSlower ? <small>in the last four rounds</small> : null}
    </>
  );
}
