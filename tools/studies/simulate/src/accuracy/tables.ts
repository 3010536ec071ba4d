/** Formats the report as Markdown tables. */
import { DOCUMENTED_EPSILONS, table, tabulate } from '../publish';
import { type AccuracyReport, type EpsilonRow, type FleetReport } from './report';
import { RULES } from './routing';
import { type Spread } from './figures';

const selectDocumentedRows = (fleet: FleetReport): FleetReport => ({
  ...fleet,
  rows: fleet.rows.filter((row) => DOCUMENTED_EPSILONS.includes(Number(formatEpsilon(row)))),
});

export function tables(report: AccuracyReport, forDocument = false): string {
  const { least, median, most } = report.requests_per_key;
  const fleets = forDocument ? report.fleets.slice(0, 1).map(selectDocumentedRows) : report.fleets;
  return (
    [
      `${report.requests} requests, ${report.keys} keys (${least} to ${most} requests each, median ${median}), ${report.tasks} tasks, delta ${report.delta.toExponential()}.`,
      ...fleets.map((fleet) => fleetTables(fleet)),
      `### Routing: fraction of tasks with the correct model\n\n` + `${routing({ ...report, fleets })}`,
    ].join('\n\n') + '\n'
  );
}

const fleetTables = (fleet: FleetReport): string =>
  `### ${fleet.title}\n\n${formatRounds(fleet)} for each epsilon.\n\n${tabulate(fleet.rows, {
    epsilon: formatEpsilon,
    'standard error of a count': (row) => requests(row.count_standard_error),
    'success rate': (row) => both(row.errors.success_rate),
    'latency, s': (row) => both(row.errors.avg_latency),
    'cost, USD/token': (row) => both(row.errors.cost_efficiency),
    'count, relative (all keys)': (row) => both(row.count_error, percent),
    'keys withheld': (row) => percent(row.withheld),
  })}`;

const formatRounds = ({ rows: [{ rounds }] }: FleetReport): string => (rounds === 1 ? '1 round' : `${rounds} rounds`);

function routing(report: AccuracyReport): string {
  const fleets = report.fleets.filter((fleet) => !fleet.tight_bounds);
  const rows = fleets.flatMap((fleet) =>
    fleet.rows
      .filter(({ routing: { better } }) => better.decided > 0)
      .map((row) => [
        fleet.title,
        formatEpsilon(row),
        percent(row.routing.better.decided),
        ...RULES.map((rule) => percent(row.routing[rule].right)),
      ]),
  );
  const constant = RULES.map((rule) => percent(report.constant_choice[rule]));
  rows.push(['none: the best single model for all tasks', '', '', ...constant]);
  return table(['signal', 'epsilon', 'tasks decided', 'better: correct', 'cheap enough: correct'], rows);
}

const formatEpsilon = (row: EpsilonRow): string => String(Number(row.epsilon.toPrecision(6)));
const percent = (value: number): string =>
  `${value >= 0.1 ? Math.round(value * 100) : Number((value * 100).toPrecision(2))}%`;
const significant = (value: number): string =>
  value > 0 && value < 1e-3 ? value.toExponential(1) : value.toPrecision(2);
const requests = (value: number): string => (value < 100 ? value.toPrecision(3) : value.toFixed(0));

/** Formats a spread as "median / 90th percentile". */
const both = ({ median, p90 }: Spread, format = significant): string =>
  median === null || p90 === null ? '-' : `${format(median)} / ${format(p90)}`;
