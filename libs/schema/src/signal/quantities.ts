/**
 * Lists the quantities of all measures, from which the tables, the CSV, the gauges and the histories are derived. The
 * pages bundle this module, so it must not depend on zod.
 */
import { type QuantityLabels } from './measure-declaration';
import { HISTOGRAM_MEASURES, type MeasureName, MEASURES, type MeasureSpec, toRecord } from './measures';

type DeclaredQuantity = MeasureSpec['quantities'][number];
export type DisplayedQuantity = 'total_samples' | DeclaredQuantity['name'];

/** One displayed value of a model–task pair, with the properties that it inherits from its measure. */
export interface Quantity extends QuantityLabels {
  readonly name: DisplayedQuantity;
  /** Undefined for the number of requests, which does not describe the model. */
  readonly measure: MeasureName | undefined;
  /** The quantity's name in a sentence. */
  readonly noun: string;
  /** Only a percentile has a rank. */
  readonly rank?: number;
  readonly isRate: boolean;
  readonly isLowerBetter: boolean;
  /** Converts a value from the unit of a signal to the unit of the tables and the CSV. */
  readonly factor: number;
}

const REQUESTS: Quantity = {
  name: 'total_samples',
  measure: undefined,
  noun: 'requests',
  isRate: false,
  isLowerBetter: false,
  factor: 1,
  heading: 'requests',
  title: 'Requests',
  csv: { heading: 'counted_requests', position: 6 },
  gauge: { name: 'router_fleet_requests', subject: 'Counted requests, which are limited per router,' },
};

/** The measures in the order of every table, which shows the rates first. */
export const DISPLAYED_MEASURES: readonly MeasureSpec[] = [
  ...MEASURES.filter(({ isRate }) => isRate),
  ...MEASURES.filter(({ isRate }) => !isRate),
];

/** The quantities in the order of every table. */
export const QUANTITIES: readonly Quantity[] = [
  REQUESTS,
  ...DISPLAYED_MEASURES.flatMap(({ name: measure, policyName: noun, isRate, isLowerBetter, factor, quantities }) =>
    quantities.map((quantity) => ({ ...quantity, measure, noun, isRate, isLowerBetter, factor })),
  ),
];

export const QUANTITY_NAMES = QUANTITIES.map(({ name }) => name);
export const QUANTITY_BY_NAME = toRecord(QUANTITIES, (quantity) => [quantity.name, quantity]);

/** The quantities that are read from the histogram of their measure at a rank. */
export const PERCENTILES = HISTOGRAM_MEASURES.flatMap(({ name: measure, quantities }) =>
  quantities.filter((quantity) => 'rank' in quantity).map((quantity) => ({ ...quantity, measure })),
);
export type Percentile = (typeof PERCENTILES)[number];

export const PERCENTILE_BY_NAME = toRecord(PERCENTILES, (percentile) => [percentile.name, percentile]);

export const isPercentile = (name: string): name is Percentile['name'] => Object.hasOwn(PERCENTILE_BY_NAME, name);

/** Returns true if a percentile's interval is a member of `latency_intervals`, and not a field of its own. */
export const isLatencyInterval = (interval: Percentile['interval']): interval is 'p50' | 'p95' =>
  !interval.endsWith('_interval');

/** The fields in which a pair's details and a model's profile serve the percentiles and their intervals. */
export type PercentileField = Percentile['name'] | Exclude<Percentile['interval'], 'p50' | 'p95'> | 'latency_intervals';
