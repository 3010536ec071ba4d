/**
 * Recognises the span of a fallback in mid-stream, in which LiteLLM omits the caller's key. Only the trace id and the call
 * id connect it to the failed attempt, and a caller can choose both. The span is therefore dropped before it is stored,
 * so that this link cannot affect any report that has a key (docs/design/privacy-analysis.md, "Retries and fallbacks").
 */
import { type IncomingRow } from '@secagg/gateway-formats/rows';
import { type Attempt, listNames, NEIGHBOURS } from './call-attempts';
import { type ReportedRequests } from './reported-requests';

const isLitellmSpan = (row: IncomingRow): row is Attempt =>
  row.kind === 'observation' && !!row.ids && row.attempt?.trace !== undefined;

const listFailuresWithKey = (rows: readonly IncomingRow[]): Attempt[] =>
  rows.filter(isLitellmSpan).filter(({ keyHash, observation }) => keyHash !== undefined && !observation.success);

const nameFailure = ({ attempt }: Attempt, offsets?: number[]): string[] =>
  listNames({ attempt: { ...attempt, callId: `${attempt.trace}/${attempt.callId}` } }, 'failure-with-key', offsets);

/** Returns the spans without a key whose call has a failed span with a key, in this batch or an earlier one. */
export function findFallbacksWithoutKey(requests: ReportedRequests, rows: readonly IncomingRow[]): Set<IncomingRow> {
  // A ranking id must reach the store, because it keeps the call's other reports out of rounds.
  const spans = rows
    .filter(isLitellmSpan)
    .filter(({ keyHash, observation }) => keyHash === undefined && observation.ranking_id === undefined);
  if (spans.length === 0) return new Set();
  const inBatch = new Set(listFailuresWithKey(rows).flatMap((row) => nameFailure(row)));
  const stored = requests.known(spans.flatMap((row) => nameFailure(row, NEIGHBOURS)));
  const isKnown = (name: string): boolean => inBatch.has(name) || stored.first([name]) !== undefined;
  return new Set(spans.filter((row) => nameFailure(row, NEIGHBOURS).some(isKnown)));
}

/** Stores the names that {@link findFallbacksWithoutKey} looks up. Run it in the transaction that added the rows. */
export function rememberFailuresWithKey(requests: ReportedRequests, rows: readonly IncomingRow[], nowMs: number): void {
  const failures = listFailuresWithKey(rows);
  if (failures.length === 0) return;
  const names = requests.known(failures.map(({ ids }) => ids.own));
  for (const row of failures) {
    const request = names.first([row.ids.own]);
    if (request !== undefined) for (const name of nameFailure(row)) names.putName(name, request);
  }
  names.write(nowMs);
}
