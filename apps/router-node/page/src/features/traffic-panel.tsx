/** Shows how many requests each model received over time, as stacked bars. */
import { type UsageReport } from '@secagg/client';
import { type Polled } from '@secagg/dashboard/api/request';
import { formatCount, formatDate, formatHour, formatPercent } from '@secagg/dashboard/parts/format';
import { Empty, Loaded, Panel } from '@secagg/dashboard/parts/panel.tsx';

/** The style sheet has this many series colours. All further models share a grey one. */
const MAX_SERIES = 6;

interface Series {
  readonly label: string;
  readonly colour: number | 'other';
  readonly counts: readonly number[];
}

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

export const TrafficPanel = ({ usage }: { usage: Polled<UsageReport> }) => (
  <Panel id="traffic" title="Traffic by model">
    <Loaded from={usage}>
      {(report) =>
        report.requests === 0 ? <Empty title="No requests routed in this period" /> : <Traffic report={report} />
      }
    </Loaded>
  </Panel>
);

function listSeries({ models, intervals }: UsageReport): Series[] {
  const shown = models.filter(({ model }) => model !== null).slice(0, MAX_SERIES);
  const others = models.filter((entry) => !shown.includes(entry));
  // Assign colours by name, so that a model keeps its colour when the ranking changes.
  const names = shown.map(({ model }) => model).sort();
  const series = shown.map(({ model, by_interval: counts }): Series => ({
    label: model ?? '',
    colour: names.indexOf(model) + 1,
    counts,
  }));
  if (others.length === 0) return series;
  const counts = intervals.map((_, i) => sum(others.map((entry) => entry.by_interval[i])));
  return [...series, { label: 'Other models', colour: 'other', counts }];
}

function Traffic({ report }: { report: UsageReport }) {
  const { intervals, period, requests } = report;
  const series = listSeries(report);
  const sumFirst = (count: number, i: number): number => sum(series.slice(0, count).map(({ counts }) => counts[i]));
  const peak = Math.max(...intervals.map((_, i) => sumFirst(series.length, i)));
  const labels = intervals.map((at) => (period === 'day' ? formatHour(at) : formatDate(at.slice(0, 10), 'short')));
  return (
    <>
      <p class="aside">
        Up to {formatCount(peak)} requests per {period === 'day' ? 'hour' : 'day (UTC)'}
      </p>
      <svg
        class="bars"
        viewBox={`0 0 ${intervals.length} 100`}
        preserveAspectRatio="none"
        role="img"
        aria-label="Requests over time, stacked by model. The legend gives each model's share."
      >
        {series.map(({ label, colour, counts }, index) =>
          counts.map((count, i) =>
            count === 0 ? null : (
              <rect
                key={`${colour} ${i}`}
                class={`series-${colour}`}
                x={i + 0.1}
                width={0.8}
                y={100 - (100 * sumFirst(index + 1, i)) / peak}
                height={(100 * count) / peak}
              >
                <title>{`${labels[i]}: ${label}, ${formatCount(count)}`}</title>
              </rect>
            ),
          ),
        )}
      </svg>
      <p class="bar-labels" aria-hidden="true">
        {[0, Math.floor(labels.length / 2), labels.length - 1].map((i) => (
          <span key={i}>{labels[i]}</span>
        ))}
      </p>
      <ul class="legend">
        {series.map(({ label, colour, counts }) => (
          <li key={colour} class={`series-${colour}`}>
            {label} <span>{formatPercent(sum(counts) / requests)}</span>
          </li>
        ))}
      </ul>
    </>
  );
}
