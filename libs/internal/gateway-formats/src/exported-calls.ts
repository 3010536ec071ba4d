/** Reads the calls that `secagg send` reports to `/v1/exported-calls`. */
import { RewardObservation, SecaggError } from '@secagg/schema';
import { describeFirstIssue, GENERAL_TASK } from '@secagg/schema/internal';
import * as z from 'zod';
import { type Aliases } from './aliases';
import { parseObservationRow, type RejectedRow, readBatch, toIncomingRow } from './observations';
import { catchRowProblem } from './row-problems';
import { idsOfPlain, type ReportedRow } from './rows';

/** A call has one further id for each of its other reports, and up to four that it shares with its retries. */
export const MAX_OTHER_IDS = 16;

const id = RewardObservation.shape.id.unwrap();

export const exportedCall = z.strictObject({
  id: id.describe('the same in every export that has this call'),
  other_ids: z.array(id).max(MAX_OTHER_IDS).optional().describe('a call that shares any of these is the same call'),
  time_ms: z.int().min(0).optional().describe('when the call happened, in milliseconds since the Unix epoch'),
  observation: RewardObservation,
});
export type ExportedCall = z.input<typeof exportedCall>;

/** The observation is validated after its aliases have been applied. */
const envelope = exportedCall.extend({ observation: z.unknown() });

interface ParsedCall {
  readonly ids: readonly string[];
  readonly timeMs: number | undefined;
  readonly row: ReportedRow;
}

/** Validates each line independently. Returns an error if the body as a whole is unusable. */
export const parseExportedCalls = (
  body: Uint8Array,
  aliases: Aliases | undefined,
): (ParsedCall | RejectedRow)[] | SecaggError =>
  catchRowProblem(() => readBatch({ body, lines: true }, aliases, (value) => parseCall(value, aliases)));

function parseCall(value: unknown, aliases: Aliases | undefined): ParsedCall | RejectedRow {
  const { data: call, error } = envelope.safeParse(value);
  if (error) {
    const { path, message } = describeFirstIssue(error);
    return { problem: new SecaggError('invalid', `call ${path}: ${message}`, { path }) };
  }
  const parsed = parseObservationRow(call.observation, aliases, GENERAL_TASK);
  if ('problem' in parsed) return parsed;
  const { other_ids: otherIds = [], time_ms: timeMs } = call;
  const others = otherIds.map((other) => idsOfPlain(other).own);
  const links = others.map((name) => ({ name, rivals: [], partners: [name] }));
  const ids = { ...idsOfPlain(call.id), others, links };
  return { ids: [call.id, ...otherIds], timeMs, row: { ...toIncomingRow(parsed.observation), ids, isExported: true } };
}
