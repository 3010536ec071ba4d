/** Formats the report as Markdown tables. */
import { DEFAULT_WITHHOLD_BELOW } from '@secagg/schema/internal';
import { DOCUMENTED_EPSILONS, table, tabulate } from '../publish';
import { type AccuracyReport, type EpsilonRow, type FleetReport } from './report';
import { RULES } from './routing';
import { type Spread } from './figures';

/** Selects the fleets shown in the documentation, which are those most relevant to a deployment decision. */
const isDocumented = ({ unit, copies, tight_bounds: tight }: FleetReport): boolean =>
  !tight && (unit === 'request' || copies > 1);
const selectDocumentedRows = (fleet: FleetReport): FleetReport => ({
  ...fleet,
  rows: fleet.rows.filter((row) => DOCUMENTED_EPSILONS.includes(Number(formatEpsilon(row)))),
});

export function tables(report: AccuracyReport, forDocument = false): string {
  const { least, median, most } = report.requests_per_key;
  const fleets = forDocument ? report.fleets.filter(isDocumented).map(selectDocumentedRows) : report.fleets;
  return (
    [
      `${report.requests} requests, ${report.keys} keys (${least} to ${most} requests each, median ${median}), ${report.tasks} tasks, delta ${report.delta.toExponential()}.`,
      ...fleets.map((fleet) => fleetTables(fleet)),
      `### Routing: fraction of tasks with the correct model\n\n` +
        `${routing({ ...report, fleets: forDocument ? fleets.slice(0, 1) : fleets })}`,
      ...(forDocument ? [] : [`### Routers needed with the privacy unit \`router\`\n\n${formatRoutersNeeded(report)}`]),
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

function formatRoutersNeeded(report: AccuracyReport): string {
  const fleet = report.fleets.find(({ unit, copies }) => unit === 'router' && copies === 1);
  if (!fleet) return '';
  const perRouter = report.requests_per_key.median / fleet.routers;
  return table(
    ['epsilon', 'to publish the median key', 'for a success rate within 0.05', 'within 0.02'],
    fleet.rows.map((row) => [
      formatEpsilon(row),
      ...[undefined, 0.05, 0.02].map((standardError) =>
        String(routersNeeded(row.count_standard_error, perRouter, standardError)),
      ),
    ]),
  );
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

/**
 * Returns the number of routers needed to publish a model–task pair and, optionally, to bring the standard error of its
 * success rate down to `rateStandardError`.
 *
 * The noise on a count (`countStandardError`, in requests) depends only on the bound and on epsilon, whereas the count
 * N n grows with the number of routers N. A pair is published once N n reaches 5 standard errors. Successes are encoded
 * as -1/2 or +1/2 of twice the scale. By the delta method, the standard error of a rate r is therefore that of a count
 * multiplied by sqrt(1/4 + (r - 1/2)^2) / (N n), which is at most sqrt(1/2) / (N n).
 * @param requestsPerRouter n, the number of requests for the pair that an average router sees per round
 */
export function routersNeeded(
  countStandardError: number,
  requestsPerRouter: number,
  rateStandardError?: number,
): number {
  const requests =
    Math.max(DEFAULT_WITHHOLD_BELOW, rateStandardError === undefined ? 0 : Math.SQRT1_2 / rateStandardError) *
    countStandardError;
  return Math.ceil(requests / requestsPerRouter);
}
