/** Writes the preview as CSV, with one row for each listed pair. The published values have the columns of `round result`. */
import { QUANTITIES } from '@secagg/schema/internal/signal/quantities';
import { readCell } from '../rounds/result-cells';
import { formatCells, formatNumber, joinCsvLines, quoteName } from '../rounds/result-csv';
import { isUnknown } from './missing';
import { type Preview, type PreviewedPair } from './report';
import { type SimulatedWeek } from './simulate-week';

const HEADINGS = [
  ...[
    'model',
    'task',
    'routers',
    'rounds',
    'open_rounds',
    'best_case',
    'extrapolated_by',
    'withheld',
    'missing_measures',
  ],
  ...QUANTITIES.flatMap(({ measure, csv: { heading } }) => [
    ...[heading, `${heading}_low`, `${heading}_high`],
    measure ? `true_${heading}` : 'true_requests',
  ]),
];

export function formatPreviewCsv(report: Preview, { result }: SimulatedWeek): string {
  const formatRow = ({ key, model, task, open_rounds: openRounds, values, missing }: PreviewedPair): string =>
    [
      ...[quoteName(model), quoteName(task), report.routers, report.rounds, openRounds, report.best_case],
      formatNumber(report.extrapolated_by),
      missing.find(({ measure }) => measure === undefined)?.reason ?? '',
      missing.flatMap(({ measure, reason }) => (measure ? `${measure}:${reason}` : [])).join(' '),
      ...QUANTITIES.flatMap((quantity) => {
        const truth = values[quantity.name]?.true;
        return [
          ...formatCells(isUnknown(missing, quantity.name) ? undefined : readCell(result, key, quantity)),
          truth === undefined ? '' : formatNumber(quantity.factor * truth),
        ];
      }),
    ].join(',');
  return joinCsvLines([HEADINGS.join(','), ...report.pairs.map(formatRow)]);
}
