/** Shows the fleet's aggregated results for each model and task, with their uncertainty. */
import { type PublishedSignal } from '@secagg/coordinator-api';
import {
  COST_NOTE,
  describeClosedPairs,
  formatRange,
  LIMITED_NOTE,
  LOWER_BOUND_NOTE,
  readDisplayedValue,
  SPEED_NOTE,
} from '@secagg/schema/internal';
import { type Polled } from '../api/request';
import { type Estimate, formatEstimate, isKnown, LIMIT_NOTE } from './format';
import { getBounds, MEASURE_LABELS, type Quantity, readEstimate, splitPair, SUCCESS_BOUNDS } from './measures';
import { Empty, Footnotes, Loaded, Panel } from './panel';
import { type Column, Table } from './table';

export const Aggregate = ({ signal, isEmpty }: { signal: Polled<PublishedSignal>; isEmpty: boolean }) => (
  <Panel
    id="aggregate"
    title="Latest round"
    aside={signal.data ? `round ${signal.data.signal.aggregation_round}, 95% intervals` : undefined}
  >
    {isEmpty ? emptyState : <Loaded from={signal}>{(published) => <Models signal={published} />}</Loaded>}
  </Panel>
);

const emptyState = (
  <Empty title="No results yet">
    Results for each model and task appear here after the first round with enough participants.
  </Empty>
);

type Row = ReturnType<typeof listRows>[number];

/** Groups the pairs by task, and sorts them by descending success rate. Unknown rates are last. */
function listRows(published: PublishedSignal) {
  const rows = Object.keys(published.signal.reward_signals).map((key) => {
    const read = (measure: Quantity): Estimate | undefined => readEstimate(published, key, measure);
    const success = read('success_rate') as Estimate;
    const median = readDisplayedValue(published, key, 'latency_p50');
    const speed = readDisplayedValue(published, key, 'speed_p50');
    const rank = isKnown(success, SUCCESS_BOUNDS.limit) ? success.value : -Infinity;
    return { ...splitPair(key), read, success, median, speed, rank };
  });
  return rows.sort((a, b) => (a.task === b.task ? b.rank - a.rank : a.task < b.task ? -1 : 1));
}

/** A fleet need not collect every measure, so a column without data is omitted. */
function buildColumn(rows: readonly Row[], measure: Quantity, title: string): Column<Row>[] {
  const estimates = rows.map(({ read }) => read(measure));
  const { limit, max } = getBounds(measure, estimates);
  const cell = ({ read }: Row): string => {
    const estimate = read(measure);
    return estimate ? formatEstimate(estimate, limit, max) : '–';
  };
  return estimates.some(Boolean) ? [{ title, kind: 'number', cell }] : [];
}

function buildMedianColumn(rows: readonly Row[], name: 'median' | 'speed', title: string): Column<Row>[] {
  const cell = ({ [name]: median }: Row): string => (median ? formatRange(median) : '–');
  return rows.some((row) => row[name]) ? [{ title, kind: 'number', cell }] : [];
}

const OTHER_MEASURES = Object.entries(MEASURE_LABELS).filter(([name]) => name !== 'success_rate');

function Models({ signal }: { signal: PublishedSignal }) {
  const rows = listRows(signal);
  const closed = describeClosedPairs(signal);
  const withheld = signal.withheld.filter(({ measure, reason }) => !measure && reason !== 'few_routers').length;
  if (rows.length === 0)
    return (
      <Empty title="Every model–task pair was withheld">
        {closed ??
          'Each pair had too few requests for the noise of one round. The requests still count in the table of models.'}
      </Empty>
    );
  const known = rows.map(({ success }) => success).filter((rate) => isKnown(rate, SUCCESS_BOUNDS.limit));
  const lowest = Math.max(0, Math.min(90, ...known.map(({ value, error }) => value - 2 * error)));
  const scale = { from: 10 * Math.floor(lowest / 10), to: SUCCESS_BOUNDS.max };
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
          {
            title: MEASURE_LABELS.success_rate,
            under: axis,
            kind: 'lead',
            cell: ({ success }) => <ErrorBar {...success} {...scale} />,
          },
          ...OTHER_MEASURES.flatMap(([name, title]) => [
            ...(name === 'avg_latency' ? buildMedianColumn(rows, 'median', 'Median latency (s)') : []),
            ...buildColumn(rows, name as Quantity, title),
          ]),
          ...buildMedianColumn(rows, 'speed', 'Tokens/s'),
          ...buildColumn(rows, 'total_samples', 'Requests'),
        ]}
      />
      <Footnotes>
        {signal.robust
          ? 'Errors include the noise and the variation between groups.'
          : 'Success rate and quality errors include noise and sampling error. All other errors include only noise.'}
        {` ${LIMIT_NOTE}`}
        {rows.some(({ read }) => read('cost_efficiency')) ? ` ${COST_NOTE}` : ''}
        {rows.some(({ read }) => read('avg_latency')?.atLeast !== undefined) ? ` ${LOWER_BOUND_NOTE}` : ''}
        {rows.some(({ read }) => read('avg_latency')?.isLimited) ? ` ${LIMITED_NOTE}` : ''}
        {rows.some(({ speed }) => speed) ? ` ${SPEED_NOTE}` : ''}
      </Footnotes>
      {withheld > 0 ? (
        <p class="note">
          {withheld} model–task {withheld === 1 ? 'pair was' : 'pairs were'} withheld because of too few requests
          relative to the noise.
        </p>
      ) : null}
      {closed ? <p class="note">{closed}</p> : null}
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
      <span>{formatEstimate({ value, error }, SUCCESS_BOUNDS.limit, SUCCESS_BOUNDS.max)}</span>
      {isKnown({ value, error }, SUCCESS_BOUNDS.limit) ? (
        <svg viewBox="0 0 100 10" preserveAspectRatio="none" aria-hidden="true">
          <line class="track" x1="0" x2="100" y1="5" y2="5" />
          <line class="spread" x1={at(value - 2 * error)} x2={at(value + 2 * error)} y1="5" y2="5" />
          <line class="value" x1={at(value)} x2={at(value)} y1="1" y2="9" />
        </svg>
      ) : null}
    </span>
  );
}
