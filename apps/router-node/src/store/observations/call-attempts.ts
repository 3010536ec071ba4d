/**
 * Lets one attempt of each LiteLLM call enter rounds, however often the gateway retries or falls back. The other
 * attempts count only in the node's own statistics (docs/design/privacy-analysis.md, "Retries and fallbacks").
 */
import { type IncomingRow, type ObservationRow } from '@secagg/gateway-formats/rows';
import { type ReportedRequests } from './reported-requests';
import { type RoutedRequests } from './routed-requests';

/** Attempts are linked if they start or end in the same or adjacent intervals of this length. */
const INTERVAL_S = 300;
const NEIGHBOURS = [0, -1, 1];

type Attempt = ObservationRow & Required<Pick<ObservationRow, 'ids' | 'attempt'>>;

/** A routed call needs no link, because its ranking id admits at most one report. */
const isAttempt = (row: IncomingRow): row is Attempt =>
  row.kind === 'observation' && !!row.ids && !!row.attempt && row.observation.ranking_id === undefined;

/** Names the call in each interval. The name includes the gateway key, because a caller can choose the call id. */
function listNames({ attempt, keyHash = '' }: Attempt, kind: 'attempt' | 'failure', offsets = [0]): string[] {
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
  { requests, routed }: { readonly requests: ReportedRequests; readonly routed: RoutedRequests },
  rows: readonly IncomingRow[],
  nowMs: number,
): { readonly later: ReadonlySet<IncomingRow>; readonly removed: number } {
  const attempts = rows
    .filter(isAttempt)
    .sort((a, b) => a.attempt.end - b.attempt.end)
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
    const [counted, surplus] = replaces ? [id, first] : [first, id];
    if (counted !== surplus) {
      later.add(row);
      if (!routed.has(surplus)) {
        routed.mark(surplus);
        removed += 1;
      }
    }
    const [own, ...others] = [...listNames(row, 'attempt'), ...(hasFailed ? listNames(row, 'failure') : [])];
    names.put({ own, others, scoredAs: [] }, counted);
  }
  names.write(nowMs);
  return { later, removed };
}
