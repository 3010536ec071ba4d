/** Selects the values for the plot of a task: each model's cost, and its quality or success rate. */
import { type DisplayedValue } from '@secagg/schema/internal/layout/displayed-values';
import { type FleetRow } from './fleet-rows';
import { COLUMNS, describeCell } from './rows';

/** More points could not be labelled on a phone. */
const MAX_POINTS = 40;
const MIN_POINTS = 2;

export type Interval = Pick<DisplayedValue, 'value' | 'low' | 'high'>;
type Outcome = 'quality_score' | 'success_rate';

/** The values have the units of the table. */
export interface PlotPoint {
  readonly model: string;
  /** The value of a range is only the position of its label, in the middle of the logarithmic axis. */
  readonly cost: Interval;
  /** Whether only the two ends of the cost are known. */
  readonly isRange: boolean;
  readonly outcome: Interval;
  /** Whether the point lacks some rounds of the period, or has other dates. */
  readonly isPartial: boolean;
  /** The row's values as text. */
  readonly description: string;
}

export interface TaskPlot {
  readonly task: string;
  readonly outcome: Outcome;
  /** Ordered by cost. */
  readonly points: readonly PlotPoint[];
  /** One sentence for each reason for which a model has no point. */
  readonly omissions: readonly string[];
}

function readInterval({ cells }: FleetRow, column: Outcome | 'cost_efficiency'): Interval {
  const { factor = 1 } = COLUMNS[column];
  const { value, low, high, is_range: isRange } = cells[column]?.interval as DisplayedValue;
  return { value: factor * (isRange ? Math.sqrt(low * high) : value), low: factor * low, high: factor * high };
}

/**
 * Plots quality if at least two of the models with a cost have one, and at least half of them.
 * @param rows the rows of one task, with the busiest first
 * @returns undefined if the plot would have fewer than two points
 */
export function buildTaskPlot(rows: readonly FleetRow[]): TaskPlot | undefined {
  const task = rows.at(0)?.task;
  const omissions: string[] = [];
  let remaining = rows;
  const retain = (test: (row: FleetRow, index: number) => unknown, reason: string): void => {
    const omitted = remaining.filter((row, i) => !test(row, i)).map(({ name }) => name);
    if (omitted.length > 0) omissions.push(`Omitted, because ${reason}: ${omitted.join(', ')}.`);
    remaining = remaining.filter(test);
  };
  retain(({ cells }) => cells.cost_efficiency?.interval, 'the cost in this task is unknown');
  retain((row) => readInterval(row, 'cost_efficiency').high < Infinity, 'the cost has only a lower bound');
  retain((row) => readInterval(row, 'cost_efficiency').low > 0, 'the cost may be 0, which the axis cannot show');
  const scored = remaining.filter(({ cells }) => cells.quality_score?.interval).length;
  const outcome = scored >= Math.max(MIN_POINTS, remaining.length / 2) ? 'quality_score' : 'success_rate';
  retain(
    ({ cells }) => cells[outcome]?.interval,
    `the ${outcome === 'quality_score' ? 'quality' : 'success rate'} is unknown`,
  );
  retain((_, i) => i < MAX_POINTS, `only the ${MAX_POINTS} busiest models fit`);
  if (task === undefined || remaining.length < MIN_POINTS) return undefined;

  const points = remaining.map((row) => ({
    model: row.name,
    isRange: row.cells.cost_efficiency?.isRange === true,
    cost: readInterval(row, 'cost_efficiency'),
    outcome: readInterval(row, outcome),
    isPartial: (row.coverage ?? row.cells[outcome]?.dates) !== undefined,
    description: [
      row.name,
      ...(['cost_efficiency', outcome] as const).map(
        (column) => `${COLUMNS[column].title}: ${describeCell(row.cells[column])}`,
      ),
      ...(row.coverage ? [row.coverage] : []),
    ].join('\n'),
  }));
  return { task, outcome, points: points.sort((a, b) => a.cost.value - b.cost.value), omissions };
}
