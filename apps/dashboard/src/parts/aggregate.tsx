/** Shows the fleet's aggregated results for each model and task, with their uncertainty. */
import { type PublishedSignal, type TrendMeasure } from '@secagg/client';
import { type Polled } from '../api/request';
import { type Estimate, formatEstimate, isKnown, RATE_LIMIT } from './format';
import { isRate, MEASURE_LABELS, toEstimate } from './measures';
import { Empty, Loaded, Panel } from './panel';
import { type Column, Table } from './table';
import { getErrorLimit, toSignalRows, type SignalRow } from './signal-rows';

export const Aggregate = ({ signal, isEmpty }: { signal: Polled<PublishedSignal>; isEmpty: boolean }) => (
  <Panel
    id="aggregate"
    title="Latest round"
    aside={signal.data ? `round ${signal.data.signal.aggregation_round}, ± 2 standard errors` : undefined}
  >
    {isEmpty ? emptyState : <Loaded from={signal}>{(published) => <Models signal={published} />}</Loaded>}
  </Panel>
);

const emptyState = (
  <Empty title="No results yet">
    Results for each model and task appear here after the first round with enough participants.
  </Empty>
);

/** Quality and cost are optional, so a column without data is omitted. */
function buildColumn(
  rows: readonly SignalRow[],
  title: string,
  read: (row: SignalRow) => Estimate | undefined,
  isBounded = false,
): Column<SignalRow>[] {
  const [limit, max] = isBounded ? [RATE_LIMIT, 1] : [getErrorLimit(rows.map(read)), Infinity];
  const cell = (row: SignalRow): string => {
    const estimate = read(row);
    return estimate ? formatEstimate(estimate, limit, max) : '–';
  };
  return rows.some(read) ? [{ title, kind: 'number', cell }] : [];
}

const OTHER_MEASURES = (Object.keys(MEASURE_LABELS) as TrendMeasure[]).filter((name) => name !== 'success_rate');

function readMean({ means, errors }: SignalRow, measure: TrendMeasure): Estimate | undefined {
  const value = means[measure];
  return value === undefined ? undefined : toEstimate(measure, [value, errors?.[measure] ?? 0], null);
}

function Models({ signal }: { signal: PublishedSignal }) {
  const rows = toSignalRows(signal);
  if (rows.length === 0)
    return (
      <Empty title="Every model–task pair was withheld">
        Each pair had too few requests for the noise of one round. The requests still count in the table of models.
      </Empty>
    );
  const known = rows.map(({ success }) => success).filter((rate) => isKnown(rate, RATE_LIMIT));
  const lowest = Math.max(0, Math.min(0.9, ...known.map(({ value, error }) => value - 2 * error)));
  const scale = { from: Math.floor(10 * lowest) / 10, to: 1 };
  const withheld = signal.withheld.filter(({ measure }) => measure === undefined).length;
  const axis = (
    <span class="axis" aria-hidden="true">
      <span>{scale.from}</span>
      <span>{scale.to}</span>
    </span>
  );
  return (
    <>
      <Table
        panel="aggregate"
        rows={rows}
        keyOf={({ model, task }) => `${model}:${task}`}
        groupOf={({ task }) => task}
        columns={[
          { title: 'Model', kind: 'head', cell: ({ model }) => model },
          { title: 'Success', under: axis, kind: 'lead', cell: ({ success }) => <ErrorBar {...success} {...scale} /> },
          ...OTHER_MEASURES.flatMap((name) =>
            buildColumn(rows, MEASURE_LABELS[name], (row) => readMean(row, name), isRate(name)),
          ),
          ...buildColumn(rows, 'Requests', ({ requests }) => requests),
        ]}
      />
      <p class="note">
        {signal.robust
          ? 'Errors include the noise and the variation between groups.'
          : 'Success rate errors include noise and sampling error. All other errors include only noise.'}
        {withheld > 0
          ? ` ${withheld} model–task ${withheld === 1 ? 'pair was' : 'pairs were'} withheld ` +
            'because of too few requests relative to the noise.'
          : ''}
      </p>
    </>
  );
}

/** An error bar shows a rate ± two standard errors, both as text and on a scale shared by the column. */
interface ErrorBarProps extends Estimate {
  readonly from: number;
  readonly to: number;
}

function ErrorBar({ value, error, from, to }: ErrorBarProps) {
  const at = (x: number): number => 100 * Math.min(1, Math.max(0, (x - from) / (to - from)));
  return (
    <span class="error-bar">
      <span>{formatEstimate({ value, error }, RATE_LIMIT, 1)}</span>
      {isKnown({ value, error }, RATE_LIMIT) ? (
        <svg viewBox="0 0 100 10" preserveAspectRatio="none" aria-hidden="true">
          <line class="track" x1="0" x2="100" y1="5" y2="5" />
          <line class="spread" x1={at(value - 2 * error)} x2={at(value + 2 * error)} y1="5" y2="5" />
          <line class="value" x1={at(value)} x2={at(value)} y1="1" y2="9" />
        </svg>
      ) : null}
    </span>
  );
}
