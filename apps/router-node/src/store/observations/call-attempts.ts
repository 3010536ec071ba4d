/**
 * Lets one attempt of each call enter rounds, however often the gateway retries or falls back. The other
 * attempts count only in the node's own statistics (docs/design/privacy-analysis.md, "Retries and fallbacks").
 */
import { type CallAttempt, type IncomingRow, type ObservationRow } from '@secagg/gateway-formats/rows';
import { type ReportedRequests } from './reported-requests';
import { type RoutedRequests } from './routed-requests';

/** Attempts are linked if they start or end in the same or adjacent intervals of this length. */
const INTERVAL_S = 300;
const NEIGHBOURS = [0, -1, 1];

interface Tables {
  readonly requests: ReportedRequests;
  readonly routed: RoutedRequests;
}

type Attempt = ObservationRow & Required<Pick<ObservationRow, 'ids' | 'attempt'>>;

/** A routed call needs no link, because its ranking id admits at most one report. */
const isAttempt = (row: IncomingRow): row is Attempt =>
  row.kind === 'observation' && !!row.ids && !!row.attempt && row.observation.ranking_id === undefined;

/** Names the call in each interval. The name includes the gateway key, because a caller can choose the call id. */
function listNames(
  { attempt, keyHash = '' }: Pick<Attempt, 'attempt' | 'keyHash'>,
  kind: 'attempt' | 'failure',
  offsets = [0],
): string[] {
  const prefix = `${kind}-${Buffer.from(keyHash).toString('hex')}:${attempt.callId}`;
  const intervals = new Set([attempt.start, attempt.end].map((time) => Math.floor(time / INTERVAL_S)));
  return [...intervals].flatMap((interval) => offsets.map((offset) => `${prefix}~${interval + offset}`));
}

/**
 * Removes all but the earliest attempt of each call from the rows that wait for a round. Run it in the transaction
 * that added the rows.
 * @returns the reports of later attempts, and the number of requests that were newly removed
 */
export function excludeLaterAttempts(
  { requests, routed }: Tables,
  rows: readonly IncomingRow[],
  nowMs: number,
): { readonly later: ReadonlySet<IncomingRow>; readonly removed: number } {
  const ordered = rows.filter(isAttempt).sort((a, b) => a.attempt.end - b.attempt.end);
  const attempts = ordered
    .filter(({ attempt }) => !attempt.sequence)
    .map((row) => ({
      row,
      earlier: listNames(row, 'attempt', NEIGHBOURS),
      failures: row.observation.success ? [] : listNames(row, 'failure', NEIGHBOURS),
    }));
  const names = requests.known(
    attempts.flatMap(({ row, earlier, failures }) => [row.ids.own, ...earlier, ...failures]),
  );
  const later = new Set<IncomingRow>();
  let removed = 0;
  for (const { row, earlier, failures } of attempts) {
    const id = names.first([row.ids.own]);
    if (id === undefined) continue;
    const hasFailed = !row.observation.success;
    const first = names.first(earlier) ?? id;
    // A failure precedes the call's success even if its report arrives later. It cannot replace a success that a round
    // or a comparison may have used.
    const isFirstFailure = hasFailed && names.first(failures) === undefined;
    const replaces = isFirstFailure && !routed.precedesClaim(first) && !routed.has(first);
    const counted = replaces ? id : first;
    const surplus = replaces ? first : id;
    if (counted !== surplus) {
      later.add(row);
      if (!routed.has(surplus)) {
        routed.add(surplus);
        removed += 1;
      }
    }
    const [own, ...others] = [...listNames(row, 'attempt'), ...(hasFailed ? listNames(row, 'failure') : [])];
    names.put({ own, others, scoredAs: [] }, counted);
  }
  names.write(nowMs);
  const sequential = ordered.filter(({ attempt }) => attempt.sequence);
  return { later, removed: removed + excludeRetriesInSequence({ requests, routed }, sequential, nowMs) };
}

/** In a sequence of calls, an attempt is a retry if the previous one had an error. Returns the number removed. */
function excludeRetriesInSequence({ requests, routed }: Tables, rows: readonly Attempt[], nowMs: number): number {
  const listPositions = ({ attempt }: Attempt): string[] => [`latest:${attempt.callId}`, `error:${attempt.callId}`];
  const names = requests.known(rows.flatMap(listPositions));
  let removed = 0;
  for (const [row, id] of requests.selectOnce(rows, 'sequence', nowMs)) {
    const [latest, latestError] = listPositions(row);
    const previous = names.first([latest]) ?? id;
    if (previous !== id && previous === names.first([latestError]) && !routed.has(id)) {
      routed.add(id);
      removed += 1;
    }
    names.put({ own: latest, others: row.attempt.sequence === 'error' ? [latestError] : [], scoredAs: [] }, id);
  }
  names.write(nowMs);
  return removed;
}

/** Removes the failed attempts of these calls from the rows that wait for a round. Returns the number removed. */
export function withdrawFailures({ requests, routed }: Tables, attempts: readonly CallAttempt[]): number {
  const calls = attempts.map((attempt) => listNames({ attempt }, 'failure', NEIGHBOURS));
  const names = requests.known(calls.flat());
  let removed = 0;
  for (const call of calls) {
    const id = names.first(call);
    if (id === undefined || routed.has(id)) continue;
    routed.add(id);
    if (!routed.precedesClaim(id)) removed += 1;
  }
  return removed;
}
