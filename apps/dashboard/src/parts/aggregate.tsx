/** Shows the fleet's aggregated results for each model and task, with their uncertainty. */
import { type PublishedSignal } from '@secagg/client';
import { type Polled } from '../api/request';
import { type Estimate, formatEstimate, isKnown, RATE_LIMIT } from './format';
import { Empty, Loaded, Panel } from './panel';
import { Table } from './table';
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

const metrics: Readonly<Record<string, (row: SignalRow) => Estimate | undefined>> = {
  'Latency (s)': ({ latency }) => latency,
  Quality: ({ quality }) => quality,
  'USD per 1M tokens': ({ cost }) => cost,
  Requests: ({ requests }) => requests,
};

const buildMetricColumn = (title: string, of: (row: SignalRow) => Estimate | undefined, rows: readonly SignalRow[]) => {
  const limit = title === 'Quality' ? RATE_LIMIT : getErrorLimit(rows.map(of));
  return {
    title,
    kind: 'number',
    cell: (row: SignalRow) => {
      const figure = of(row);
      return figure ? formatEstimate(figure, limit, title === 'Quality' ? 1 : Infinity) : '–';
    },
  } as const;
};

function Models({ signal }: { signal: PublishedSignal }) {
  const rows = toSignalRows(signal);
  if (rows.length === 0) return emptyState;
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
          // Quality and cost are optional, so omit columns without data.
          ...Object.entries(metrics)
            .filter(([, of]) => rows.some((row) => of(row) !== undefined))
            .map(([title, of]) => buildMetricColumn(title, of, rows)),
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
