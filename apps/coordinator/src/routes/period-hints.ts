/** The hints about its period that a node sends with a poll for a round (docs/design/protocol.md, "Periods"). */
import { type Call } from '@secagg/http/operation';
import { integerText } from '@secagg/http/parameters';
import { SecaggError } from '@secagg/schema';
import {
  CARRIED_HEADER,
  parseRoundList,
  ROUND_LIST,
  type RoundRange,
} from '@secagg/schema/internal/messages/round-list';
import { PERIOD_WAIT_HEADER } from '@secagg/schema/internal/messages/work';
import * as z from 'zod';

/** Ensures that a due time can be formatted as a date. */
const LATEST_MARK_MS = Date.UTC(9000, 0);

export const markParameter = integerText(0, LATEST_MARK_MS)
  .optional()
  .describe('With periods, the earliest start that the node accepts.');

export const periodWaitHeader = z
  .string()
  .regex(/^-?\d{1,15}$/)
  .optional()
  .describe('The milliseconds until the node accepts a period that starts at `mark_ms`. Negative if it already does.');

export const carriedHeader = z
  .string()
  .regex(ROUND_LIST)
  .optional()
  .describe('The rounds whose totals the node can carry, such as `3-9,11`.');

/** @throws SecaggError `invalid` if the header is not a list of rounds */
export function readRetainedRounds(headers: Call['headers']): RoundRange[] | undefined {
  const { data, error } = carriedHeader.safeParse(headers[CARRIED_HEADER]);
  if (error) throw new SecaggError('invalid', `invalid header ${CARRIED_HEADER}: expected a list such as 3-9,11`);
  return data === undefined ? undefined : parseRoundList(data);
}

/** @throws SecaggError `invalid` if the header is not an integer */
export function readPeriodWait(headers: Call['headers']): number | undefined {
  const { data, error } = periodWaitHeader.safeParse(headers[PERIOD_WAIT_HEADER]);
  if (error) throw new SecaggError('invalid', `invalid header ${PERIOD_WAIT_HEADER}: expected an integer`);
  return data === undefined ? undefined : Number(data);
}
