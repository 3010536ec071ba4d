import { OBSERVATION_COLUMNS, type PricedObservation, parsePricedRow, readRows } from '@secagg/sandbox/rows-file';
import { publish } from '../publish';
import { tables } from './tables';
import { type AccuracyOptions } from './options';
import { MAX_REQUESTS } from './fleet';
import { accuracyReport, type AccuracyReport, type EpsilonRow, EPSILONS, type FleetReport } from './report';
import { MEANS, type Spread } from './figures';
import { RULES } from './routing';
import { drawPanels, type Panel, type Series } from '../plot';

export const runAccuracy = (options: AccuracyOptions): 0 | 2 =>
  publish('accuracy', options, () => accuracyReport(readInput(options), options), tables, accuracyPlot);

function readInput({ input, routers }: AccuracyOptions): PricedObservation[] {
  const why = `${routers} routers can submit ${MAX_REQUESTS} requests each (raise --routers)`;
  const limit = { rows: routers * MAX_REQUESTS, why };
  const rows = readRows(input, () => OBSERVATION_COLUMNS, parsePricedRow, { limit });
  if (rows.length === 0) throw new Error(`${input}: the file has no data rows`);
  return rows;
}

const COLOURS = ['#0b5fa5', '#2a9d8f', '#d1495b', '#e9a227'];
const GREY = '#888';

/** Plots the report as six panels, with epsilon on the x axis. */
function accuracyPlot(report: AccuracyReport): string {
  const { fleets: all } = report;
  // Tighter bounds affect only latency and cost.
  const defaults = all.filter((fleet) => !fleet.tight_bounds);
  const line = (fleet: FleetReport, value: (row: EpsilonRow) => number | null, dashed = false): Series => ({
    name: fleet.title,
    colour: COLOURS[all.indexOf(fleet)],
    dashed,
    values: fleet.rows.map(value),
  });
  /** Plots the median and 90th percentile of an error. Fleets that publish nothing have no line. */
  const errors = (title: string, note: string, fleets: FleetReport[], spread: (row: EpsilonRow) => Spread): Panel => {
    const series = fleets.flatMap((fleet) => [
      line(fleet, (row) => spread(row).median),
      line(fleet, (row) => spread(row).p90, true),
    ]);
    return { title, note: `${note}; median, and 90th percentile dashed`, scale: 'log', series };
  };
  const [success, latency, cost] = MEANS;
  const constant = RULES.map((rule, i): Series => ({
    colour: GREY,
    dashed: i > 0,
    values: EPSILONS.map(() => report.constant_choice[rule]),
  }));
  const panels: Panel[] = [
    errors('success rate: absolute error', 'published keys', defaults, (row) => row.errors[success]),
    errors('latency: absolute error, s', 'published keys', all, (row) => row.errors[latency]),
    errors('cost: absolute error, USD/token', 'published keys', all, (row) => row.errors[cost]),
    errors('count of requests: relative error', 'all keys', defaults, (row) => row.count_error),
    {
      title: 'keys withheld',
      note: 'count is below 5 standard errors',
      scale: 'share',
      series: defaults.map((fleet) => line(fleet, (row) => row.withheld)),
    },
    {
      title: 'correct model choice per task',
      note: 'solid: better; dashed: cheap enough; grey: no signal',
      scale: 'share',
      series: [
        ...constant,
        ...defaults.flatMap((fleet) => RULES.map((rule, i) => line(fleet, (row) => row.routing[rule].right, i > 0))),
      ],
    },
  ];
  return drawPanels(`Accuracy of one round against epsilon (delta ${report.delta.toExponential()})`, EPSILONS, panels);
}
