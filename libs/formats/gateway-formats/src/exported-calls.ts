/** Reads the calls that `secagg send` reports to `/v1/exported-calls`. */
import { SecaggError } from '@secagg/schema';
import { describeFirstIssue } from '@secagg/schema/internal/input';
import { GENERAL_TASK } from '@secagg/schema/internal/layout/general-task';
import * as z from 'zod';
import { type Aliases } from './aliases';
import { exportedCall } from './exported-call-schema';
import { parseObservationRow, type RejectedRow, readBatch, toIncomingRow } from './observations';
import { catchRowProblem } from './row-problems';
import { idsOfPlain, type ReportedRow } from './rows';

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
