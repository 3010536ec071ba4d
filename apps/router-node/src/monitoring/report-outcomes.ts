/** Divides the reports since startup into those that count, and those that are omitted, skipped or rejected. */
import { type RouterNodeStatus as Status } from '@secagg/client';
import { addOutcomes, countOutcomes, LOSSES, type Outcome } from '../store/observations/claims/outcomes';
import { type AccountReport } from '../worker/account/account';
import { type StoreStatus } from '../worker/messages';

type ReportOutcomes = NonNullable<NonNullable<Status['reports']>['outcomes']>;

/** The reasons for omitting a listed request that entered the sample. */
const LATER_REASONS: readonly Outcome[] = ['before_first_period', 'other_copy', ...LOSSES];

const sumCounts = (counts: Readonly<Record<string, number>>): number =>
  Object.values(counts).reduce((sum, count) => sum + count, 0);

/**
 * The account also covers requests from before the startup, so this assigns the accepted reports to its periods from the
 * latest to the oldest, until none remain. That also counts a request only once if it has two reasons, as a retry that
 * the sample had already discarded does.
 */
export function describeOutcomes(
  { reports, requests }: Pick<Status, 'reports' | 'requests'>,
  rowCounts: StoreStatus['rowCounts'],
  { sinceStartup, unlistedAtStartup }: Pick<AccountReport, 'sinceStartup' | 'unlistedAtStartup'>,
): ReportOutcomes | undefined {
  if (!reports || !requests) return undefined;
  const assigned: Record<string, number> = {};
  let remaining = reports.accepted;
  const assign = (reason: string, wanted = 0): void => {
    const count = Math.min(remaining, wanted);
    if (count <= 0) return;
    remaining -= count;
    assigned[reason] = (assigned[reason] ?? 0) + count;
  };
  assign('unmatched_score', rowCounts.unmatchedScores);
  assign('counted', rowCounts.scores - rowCounts.unmatchedScores);
  assign('stale', rowCounts.stale);
  assign('routed', rowCounts.routed);
  assign('unverified_mark', rowCounts.unverifiedTags);
  assign('later_attempt', rowCounts.laterAttempts);
  const { unlisted = 0 } = addOutcomes(...sinceStartup.map(({ outcomes, hasSignals }) => (hasSignals ? {} : outcomes)));
  assign('unlisted', unlisted - unlistedAtStartup);
  for (const { outcomes, hasSignals } of sinceStartup) {
    assign('displaced', outcomes.displaced);
    // The other outcomes of such a period describe its signals, which are not reports.
    if (hasSignals) continue;
    const { waiting = 0, unsampled = 0 } = outcomes;
    // Unlike the account, the forecast applies the limit per requester to the waiting requests.
    const expected = Math.min(waiting, requests.counted ?? waiting);
    assign(requests.counted === null ? 'undetermined' : 'counted', expected);
    assign('counted', countOutcomes(outcomes, ['in_round', 'published', 'encrypted', 'compared']));
    assign('unsampled', unsampled + waiting - expected);
    for (const reason of LATER_REASONS) assign(reason, outcomes[reason]);
  }
  assign('other', remaining);
  const { counted = 0, ...omitted } = assigned;
  return { counted, omitted, skipped: sumCounts(reports.skipped), rejected: sumCounts(reports.rejected) };
}
