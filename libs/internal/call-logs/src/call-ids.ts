/** Finds the rows that repeat a call, even if a spreadsheet or a JSON library has rounded the ids. */
import { DEFAULT_REMEMBERED_REQUESTS } from '@secagg/gateway-formats/request-ids';
import { type LoggedCall } from './account';

/** A spreadsheet saves a long number as `1.79E+18`. */
const EXPONENT = /^\d(?:[.,]\d+e\+?|e\+)\d\d$/i;
/** A spreadsheet replaces the digits after the 15th with zeros, and JavaScript those after the 17th. */
const MAYBE_ROUNDED = /^\d{15,30}0$/;
const SHORT_NUMBER = /^\d{1,9}$/;

/** Whether the id can be the row's position, which can differ in every export. */
export const mayBeRowNumber = (id: string): boolean => SHORT_NUMBER.test(id);

export const ROUNDED_IDS_NOTE =
  'ignored ids that were rounded, as in 1.79E+18; export them as text to detect duplicates';

/** Returns the call without an id that has lost digits, or with the id extended if it may have lost some. */
export function repairId(call: LoggedCall): LoggedCall {
  if (call.observation.id === undefined) return call;
  const isRounded = EXPONENT.test(call.observation.id);
  if (!isRounded && !MAYBE_ROUNDED.test(call.observation.id)) return call;
  const { id, ...observation } = call.observation;
  const extended = [id, call.timeMs, observation.latency_s, observation.tokens, observation.success].join(':');
  return { ...call, observation: isRounded ? observation : { ...observation, id: extended } };
}

/** Remembers as many ids as a node does by default. */
export class RecentIds {
  private readonly ids = new Set<string>();
  private readonly order: string[] = [];
  private next = 0;

  /** Returns false if the id is a duplicate. */
  add(cell: string, timeMs: number | undefined): boolean {
    // A cell is a slice that retains its whole chunk of the file. The engine copies a concatenation before it slices it.
    const id = (mayBeRowNumber(cell) ? ` ${cell}:${timeMs}` : ` ${cell}`).slice(1);
    if (this.ids.has(id)) return false;
    this.ids.delete(this.order[this.next]);
    this.ids.add(id);
    this.order[this.next] = id;
    this.next = (this.next + 1) % DEFAULT_REMEMBERED_REQUESTS;
    return true;
  }
}
