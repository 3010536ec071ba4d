import { type Breaker } from '../health/breaker';
import { type RouteEntry } from '../schemas';

/** The state of one candidate of a request. */
export interface Row {
  readonly model: string;
  /** The score, the expected cost and the expected quality. */
  readonly entry: RouteEntry;
  /** The open breaker that applies to the caller, or undefined if the model is healthy. */
  readonly breaker: Breaker | undefined;
  /** True if the model received routed traffic before its breaker opened. */
  readonly wasInUse: boolean;
  readonly failsForCallerOnly: boolean;
  /** False if the spending ceiling leaves the model only as a last resort. */
  readonly isAffordable: boolean;
}

/** The candidates in the order in which to try them. */
export type Order = readonly Row[];

export const promote = (order: Order, first: Row | undefined): Order =>
  !first || first === order[0] ? order : [first, ...order.filter((row) => row !== first)];

/** Moves the excluded rows to the end, where they remain as a last resort. */
export function demote(order: Order, isExcluded: (row: Row) => boolean, compare: (a: Row, b: Row) => number): Order {
  const excluded = order.filter(isExcluded);
  return excluded.length === 0 ? order : order.filter((row) => !isExcluded(row)).concat(excluded.sort(compare));
}
