import { OBSERVATION_COLUMNS, type PricedObservation, parsePricedRow, readRows } from '@secagg/sandbox/rows-file';
import { publish } from '../publish';
import { tables } from './tables';
import { type AccuracyOptions } from './options';
import { MAX_REQUESTS } from './fleet';
import { accuracyReport, type AccuracyReport, type EpsilonRow, EPSILONS, type FleetReport } from './report';
import { MEANS, type Spread } from './figures';
import { RULES } from './routing';
import { logAxis, logAxisWithTicks, shareAxis } from '../plot/axis';
import { drawSheet, type Panel, type Series } from '../plot/panel';

export const runAccuracy = (options: AccuracyOptions): 0 | 2 =>
  publish(
    'accuracy',
    options,
    () => accuracyReport(readInput(options), options, (what) => console.error(what)),
    tables,
    accuracyPlot,
  );

function readInput({ input, routers }: AccuracyOptions): PricedObservation[] {
  const rows = readRows(input, () => OBSERVATION_COLUMNS, parsePricedRow, {
    limit: {
      rows: routers * MAX_REQUESTS,
      why: `${routers} routers can submit ${MAX_REQUESTS} requests each (raise --routers)`,
    },
  });
  if (rows.length === 0) throw new Error(`${input}: the file has no data rows`);
  return rows;
}

/** Plots the report as six panels, with epsilon on the x axis. */
const COLOURS = ['#0b5fa5', '#2a9d8f', '#d1495b', '#e9a227'];
const GREY = '#888';

const x = { x: logAxisWithTicks(EPSILONS), xLabel: 'epsilon' };

const line = (
  fleet: FleetReport,
  colour: string,
  value: (row: EpsilonRow) => number | null,
  dashed = false,
): Series => ({
  colour,
  dashed,
  points: fleet.rows.map((row, i) => [EPSILONS[i], value(row)]),
});

const percent = (value: number): string => `${Math.round(value * 100)}%`;

/** Formats very small numbers in exponential notation. */
const plain = (value: number): string => (value > 0 && value < 1e-3 ? value.toExponential(0) : String(value));

/** Plots the median and 90th percentile of an error. Fleets that publish nothing have no line. */
function errors(
  title: string,
  note: string,
  fleets: readonly [FleetReport, string][],
  spread: (row: EpsilonRow) => Spread,
): Panel {
  const series = fleets.flatMap(([fleet, colour]) => [
    line(fleet, colour, (row) => spread(row).median),
    line(fleet, colour, (row) => spread(row).p90, true),
  ]);
  const values = series.flatMap((entry) =>
    entry.points.flatMap(([, value]) => (value === null || value <= 0 ? [] : [value])),
  );
  return { title, note, ...x, y: logAxis(values), tick: plain, series };
}

function accuracyPlot(report: AccuracyReport): string {
  const all = report.fleets.map((fleet, i) => [fleet, COLOURS[i]] as [FleetReport, string]);
  // Tighter bounds affect only latency and cost.
  const defaults = all.filter(([fleet]) => !fleet.tight_bounds);
  const [success, latency, cost] = MEANS;
  const constant = RULES.map((rule, i): Series => ({
    colour: GREY,
    dashed: i > 0,
    points: EPSILONS.map((epsilon) => [epsilon, report.constant_choice[rule]]),
  }));
  const panels: Panel[] = [
    errors('success rate: absolute error', 'published keys', defaults, (row) => row.errors[success]),
    errors('latency: absolute error, s', 'published keys', all, (row) => row.errors[latency]),
    errors('cost: absolute error, USD/token', 'published keys', all, (row) => row.errors[cost]),
    errors('count of requests: relative error', 'all keys, withheld or not', defaults, (row) => row.count_error),
    {
      title: 'keys withheld',
      note: 'count is below 5 standard errors',
      ...x,
      y: shareAxis,
      tick: percent,
      series: defaults.map(([fleet, colour]) => line(fleet, colour, (row) => row.withheld)),
    },
    {
      title: 'correct model choice per task',
      note: 'solid: better; dashed: cheap enough; grey: no signal',
      ...x,
      y: shareAxis,
      tick: percent,
      series: [
        ...constant,
        ...defaults.flatMap(([fleet, colour]) =>
          RULES.map((rule, i) => line(fleet, colour, (row) => row.routing[rule].right, i > 0)),
        ),
      ],
    },
  ];
  return drawSheet({
    title: `Accuracy of one round against epsilon (delta ${report.delta.toExponential()})`,
    note: 'errors: solid median, dashed 90th percentile',
    rows: [{ panels: panels.slice(0, 3) }, { panels: panels.slice(3) }],
    legend: all.map(([{ title: text }, colour]) => ({ text, colour })),
    perLine: 2,
  });
}
