/** Divides the reports since startup into those that count, and those that are omitted, skipped or rejected. */
import { type RouterNodeStatus as Status } from '@secagg/client';
import { type StoreStatus } from '../worker/observations/messages';

type Outcomes = NonNullable<NonNullable<Status['reports']>['outcomes']>;

/** The reasons in `requests.not_counted` that have a count since startup, or that concern signals. */
const COUNTED_ELSEWHERE = ['stale', 'later_attempt', 'unverified_mark', 'signal'];

const sumCounts = (counts: Readonly<Record<string, number>>): number =>
  Object.values(counts).reduce((sum, count) => sum + count, 0);

/**
 * A request can have two reasons, as a retry that the sample had already discarded does. Each reason therefore receives
 * only the reports that the earlier ones have left.
 */
export function describeOutcomes(
  { reports, requests, signals }: Pick<Status, 'reports' | 'requests' | 'signals'>,
  { rowCounts, contributed }: Pick<StoreStatus, 'rowCounts' | 'contributed'>,
): Outcomes | undefined {
  if (!reports || !requests) return undefined;
  let remaining = reports.accepted;
  const assign = (wanted: number): number => {
    const count = Math.min(remaining, wanted);
    remaining -= count;
    return count;
  };
  // If signals count, `requests.counted` describes them instead of the reports.
  const pending = Math.round(signals?.counted ?? 0) > 0 ? 0 : (requests.counted ?? 0);
  const counted = assign(rowCounts.scores + contributed + pending);
  const current = requests.not_counted.filter(({ reason }) => !COUNTED_ELSEWHERE.includes(reason));
  const reasons = {
    stale: rowCounts.stale,
    routed: rowCounts.routed,
    unverified_mark: rowCounts.unverifiedTags,
    later_attempt: rowCounts.laterAttempts,
    ...Object.fromEntries(current.map((entry) => [entry.reason, entry.requests])),
    // `other` means that an earlier round or retention has dropped them, or that they were merged as duplicates.
    [requests.counted === null ? 'undetermined' : 'other']: Infinity,
  };
  const omitted = Object.entries(reasons).map(([reason, count]) => [reason, assign(count)] as const);
  return {
    counted,
    omitted: Object.fromEntries(omitted.filter(([, count]) => count > 0)),
    skipped: sumCounts(reports.skipped),
    rejected: sumCounts(reports.rejected),
  };
}
