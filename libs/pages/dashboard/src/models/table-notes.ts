/** Explains the values in the fleet's table, and what the table lacks. */
import { type PublishedSignal } from '@secagg/coordinator-api/published-signal';
import {
  describeClosedPairs,
  listClosedModels,
  LOWER_BOUND_NOTE,
  WEIGHT_NOTE,
} from '@secagg/schema/internal/layout/displayed-values';
import { listMeasureNotes } from '@secagg/schema/internal/layout/measure-notes';
import { type RegressionReport } from '@secagg/schema/internal/regression-report';
import { splitKey } from '@secagg/schema/internal/signal/split-key';
import { formatCount } from '../parts/format';
import { type FleetRow } from './fleet-rows';
import { type ColumnName, COLUMNS, explainLimits, listColumns } from './rows';
import { getRowKey } from './task-groups';
import { describeSparseModels } from './wording';

export const LOWER_NOTE =
  '"Clearly lower" compares you with the other members in the last four rounds, over all of your tasks for that model, so it can differ from a row in the selected period.';

export const PROMPTS_NOTE =
  'Members send different prompts to different models, so the order can differ on your own prompts.';

export const MARK_NOTE = `Marks show the highest or lowest value in a task, and ≈ means that the lead is shared or uncertain. ${PROMPTS_NOTE}`;

export const UNCERTAIN_NOTE = 'This value is behind, but too uncertain to exclude from the lead.';

export const DATES_NOTE =
  'A value with dates needed several rounds, or is the latest one before this period. It can miss a recent change.';

export const COVERAGE_NOTE = 'A row that lacks rounds may have missed an outage, or may cover only peak hours.';

export const OWN_VALUES_NOTE = "Select a model to compare all of your values with the other members'.";

export const SLOWER_NOTE =
  'Your higher latency refers to the last four rounds. Its cause can be a slower host, or longer answers.';

/** Describes the models and pairs that have no row. The text is empty if there are none. */
export function describeGaps(
  rows: readonly FleetRow[],
  report: RegressionReport | undefined,
  result: PublishedSignal | undefined,
): string {
  const explained = new Set([...rows.map(({ name }) => name), ...(result ? listClosedModels(result) : [])]);
  const sparse = (report?.models ?? []).map(({ model }) => model).filter((model) => !explained.has(model));
  const withheld = result ? countWithheldPairs(rows, result) : 0;
  return [
    rows.some(({ task }) => task === undefined) &&
      'A row for all tasks has too little data in any single task. Its values depend on its mix of tasks, so do not compare it with other rows.',
    report && sparse.length > 0 && describeSparseModels(sparse, report),
    withheld > 0 && `Model–task pairs with too little data for a row: ${formatCount(withheld)}.`,
    // Each row states its own number of rounds.
    result && describeClosedPairs({ ...result, pooled: { rounds: [], older: result.pooled?.older } }),
    ...(result ? listMeasureNotes(result) : []),
  ]
    .filter(Boolean)
    .join(' ');
}

/** Counts the decrypted pairs that a reader would miss, because their model and their task both have other rows. */
function countWithheldPairs(rows: readonly FleetRow[], { withheld }: PublishedSignal): number {
  const keys = new Set(rows.map(getRowKey));
  const models = new Set(rows.map(({ name }) => name));
  const tasks = new Set(rows.map(({ task }) => task));
  return withheld.filter(({ key, reason }) => {
    const { model, task } = splitKey(key);
    return reason !== 'few_routers' && !keys.has(key) && models.has(model) && tasks.has(task);
  }).length;
}

/** Explains one column. The text is empty if the title is sufficient. */
export function explainColumn(
  column: ColumnName,
  rows: readonly FleetRow[],
  result: PublishedSignal | undefined,
): string {
  const isMean = column === 'avg_latency';
  const isCapped = isMean && listColumns(rows).includes('latency_p50');
  const cells = rows.map((row) => row.cells[column]);
  return [
    column === 'total_samples' &&
      'Each router counts a limited number of requests, so counts can be lower than the traffic.',
    isMean ? result?.latency_of === 'successes' && 'Latency covers only successful requests.' : COLUMNS[column].note,
    (isMean || column === 'cost_efficiency') && LOWER_BOUND_NOTE,
    explainLimits(cells, isCapped),
    isCapped && 'This column has no marks if the task has medians.',
  ]
    .filter(Boolean)
    .join(' ');
}

/** Explains what all columns have in common. */
export function explainValues(result: PublishedSignal | undefined): string {
  return [
    'Margins and ranges are 95% intervals.',
    WEIGHT_NOTE,
    result?.pooled?.pairs &&
      'A column has marks only if some model of the task is clearly behind, and the leading value has enough data.',
    Object.values(result?.pooled?.pairs ?? {}).some((pair) => pair.single_rounds) &&
      'Every round adds noise, so a period can withhold a value that one of its rounds has.',
    result &&
      !result.pooled?.pairs &&
      `Values without a number of rounds are from round ${result.signal.aggregation_round}.`,
    result?.robust && 'Intervals include the variation between groups.',
  ]
    .filter(Boolean)
    .join(' ');
}
