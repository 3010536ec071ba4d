/** Fetches verified results in the requested format. */
import { MAX_POOLED_ROUNDS } from '@secagg/schema/internal/layout/pool-rounds';
import { CommandResult, UsageError } from '../base/output';
import { describeInvalidInput } from './invalid-inputs';
import { describeMissingLatency } from './missing-latency';
import { formatPooledCsv, formatResultCsv } from './result-csv';
import { describeSkippedRounds } from './result-notes';
import { formatResultTable } from './result-output';
import {
  fetchEarlierResult,
  fetchResult,
  fetchResults,
  type ResultSource,
  serveResult,
  type VerifiedResult,
} from './verified-results';

/** The result of one round, or of several pooled rounds. */
export type ShownResult = ReturnType<typeof serveResult>;

interface ResultFormat {
  readonly table?: true;
  readonly csv?: true;
  readonly json?: true;
  readonly rounds?: number;
  readonly week?: true;
  /** Selects the table, unless the round has a vector. */
  readonly isReadable?: boolean;
}

export function checkResultFormat({ table, csv, json, rounds, week }: ResultFormat): void {
  if (week && rounds !== undefined) throw new UsageError('--week cannot be combined with --rounds');
  if (csv && (table || json)) throw new UsageError(`--csv cannot be combined with ${table ? '--table' : '--json'}`);
  if (!csv && rounds !== undefined && rounds > MAX_POOLED_ROUNDS)
    throw new UsageError(`--rounds pools at most ${MAX_POOLED_ROUNDS} rounds, got ${rounds}; use --csv to list more`);
}

export async function showResult(
  source: ResultSource,
  round: number,
  format: ResultFormat,
): Promise<CommandResult<ShownResult>> {
  const extent = format.week ? 'week' : format.rounds;
  const results = extent === undefined ? [await fetchResult(source, round)] : await fetchResults(source, round, extent);
  return formatResults(source, results, format);
}

/** Shows the latest result while a later round is in progress. */
export async function showEarlierResult(
  source: ResultSource,
  running: number,
  format: ResultFormat,
): Promise<CommandResult<ShownResult>> {
  const result = await fetchEarlierResult(source, running);
  source.warn(
    `round ${running} is in progress, so this is the result of round ${result.evidence.round}; pass --wait-s <n> to wait for it`,
  );
  return formatResults(source, [result], format);
}

function formatResults(
  source: ResultSource,
  results: readonly VerifiedResult[],
  { table, csv, rounds, week, isReadable }: ResultFormat,
): CommandResult<ShownResult> {
  const [latest] = results;
  if ((table || csv) && latest.result.vector)
    throw new UsageError(`round ${latest.evidence.round} is a vector round; omit ${table ? '--table' : '--csv'}`);
  const notes = results.flatMap(({ evidence, invalidInputs }) =>
    invalidInputs.map((input) => `round ${evidence.round}: ${describeInvalidInput(input)}`),
  );
  const hasTable = !csv && (table || (isReadable && !latest.result.vector));
  const latencyNotes = describeMissingLatency(results);
  if (csv) for (const note of notes) source.warn(note);
  if (!hasTable) for (const note of latencyNotes) source.warn(note);
  if (csv && !week)
    return new CommandResult<ShownResult>(
      undefined,
      formatResultCsv(results.map((entry) => serveResult(entry)).reverse()),
    );
  const served = serveResult(latest, week || rounds !== undefined ? results : undefined);
  if (csv) {
    for (const note of describeSkippedRounds(served)) source.warn(note);
    return new CommandResult<ShownResult>(undefined, formatPooledCsv(served));
  }
  const invalid = results.flatMap(({ evidence: { round }, invalidInputs }) =>
    invalidInputs.map((input) => ({ round, ...input })),
  );
  return new CommandResult<ShownResult>(
    { ...served, ...(invalid.length > 0 && { invalid_inputs: invalid }) },
    hasTable ? [formatResultTable(served, latest.layout, latencyNotes), ...notes].join('\n') : undefined,
  );
}
