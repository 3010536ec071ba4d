/** The controls above the table of models: its period and its filter. */
import { type PublishedSignal } from '@secagg/coordinator-api/published-signal';
import { type JSX } from 'preact';
import { formatDate, formatRounds } from '../parts/format';
import { Select } from '../parts/select';
import { changeView, useView } from '../view/current-view';
import { ModelSearch } from '../view/model-search';
import { type FleetRow } from './fleet-rows';
import { PERIOD_LABELS } from './periods';
import { listTasks } from './visible-rows';

interface Props {
  /** Whether the service can combine rounds. */
  readonly hasPeriods: boolean;
  readonly pooled: PublishedSignal['pooled'];
  /** All rows, before the filter. */
  readonly rows: readonly FleetRow[];
  readonly filterSummary: string;
}

export function TableControls({ hasPeriods, pooled, rows, filterSummary }: Props): JSX.Element {
  const { period, models, task } = useView();
  const tasks = listTasks(rows);
  const options = Object.fromEntries([['', 'All tasks'] as const, ...tasks.map((name) => [name, name] as const)]);
  return (
    <>
      <div class="controls">
        {hasPeriods ? (
          <>
            <Select
              name="Period of the table"
              value={period}
              options={PERIOD_LABELS}
              onChange={(chosen) => changeView({ period: chosen })}
            />
            <span class="aside">{describeRounds(pooled)}</span>
          </>
        ) : null}
        {rows.length > 0 ? (
          <div class="filter" role="search">
            <ModelSearch name="Filter by model" models={rows.map(({ name }) => name)} />
            {tasks.length > 1 ? (
              <Select
                name="Filter by task"
                value={tasks.find((name) => name === task) ?? ''}
                options={options}
                onChange={(chosen) => changeView({ task: chosen || undefined })}
              />
            ) : null}
          </div>
        ) : null}
      </div>
      {/* A screen reader announces changes only in a region that already exists. */}
      <p class="note filter-summary" role="status">
        {filterSummary && (models || task) ? (
          <>
            {filterSummary}{' '}
            <button type="button" class="quiet" onClick={clearFilter}>
              Clear the filter
            </button>
          </>
        ) : null}
      </p>
    </>
  );
}

/** The button disappears, so the keyboard's focus moves to the field. */
function clearFilter(): void {
  changeView({ models: '', task: undefined });
  document.querySelector<HTMLElement>('.filter .model-search')?.focus();
}

function describeRounds(pooled: PublishedSignal['pooled']): string {
  if (!pooled?.timestamps) return '';
  const { rounds, timestamps, skipped } = pooled;
  const dates = new Set([timestamps[timestamps.length - 1], timestamps[0]].map((time) => formatDate(time, 'short')));
  const days = [...dates].join(' to ');
  if (skipped.length === 0) return `${formatRounds(rounds.length)}, ${days}`;
  const cause = skipped.every(({ reason }) => reason === 'different_settings')
    ? "the fleet's settings changed"
    : 'the others cannot be combined';
  return `Only ${rounds.length} of ${rounds.length + skipped.length} rounds, ${days}, because ${cause}`;
}
