/** Renders the account of each period for the status. */
import { type RouterNodeStatus as Status } from '@secagg/client';
import { formatMinute } from '../rounds/result-schedule';
import { countOutcomes, LOSSES, type Outcome } from '../store/observations/claims/outcomes';
import { formatOutcomes, formatRequests, getPredicate, listOutcomeClauses } from '../conditions/outcome-phrases';
import { type Outlook } from './next-round';
import { type AccountReport, type ReportedPeriod } from '../worker/account/account';

type Account = NonNullable<Status['account']>;

/** The reports that did not become requests. */
interface OtherReports {
  /** Whether the node has rejected a batch, and has accepted no request since. */
  readonly isRejecting?: boolean;
  /** Whether the node has skipped a report since it started. */
  readonly hasSkipped?: boolean;
}

export function renderAccount(
  { current, finished, attempts }: AccountReport,
  outlook: Outlook,
  { isRejecting, hasSkipped }: OtherReports = {},
): Account {
  const { awaited, caveat } = describeWait(outlook);
  const warning = current.outcomes.waiting ? caveat : '';
  const rejection = isRejecting ? " The node rejected the gateway's latest batch." : '';
  const empty = isRejecting || hasSkipped ? 'No accepted requests.' : 'No requests.';
  return {
    current: {
      ...renderPeriod(current, empty),
      until: null,
      summary: summarise(current, awaited, empty) + warning + rejection,
      legend: {
        total: formatTotal(current),
        parts: listOutcomeClauses(current.outcomes, awaited),
        caveat: (warning + rejection).trim(),
      },
    },
    periods: finished.map((period) => renderPeriod(period, empty)),
    ...(attempts.length > 0 && { carried: renderAttempts(attempts) }),
    is_approximate: [current, ...finished].some(({ isApproximate }) => isApproximate),
  };
}

function renderAttempts(attempts: AccountReport['attempts']): NonNullable<Account['carried']> {
  const total = attempts.reduce((sum, { requests }) => sum + requests, 0);
  const times = attempts.map(({ byMs, requests }) => {
    const time = byMs === undefined ? 'in the next round' : `by the first round from ${formatMinute(byMs)}`;
    return attempts.length > 1 ? ` ${requests.toLocaleString('en-US')} ${time}` : ` ${time}`;
  });
  const subject = `${formatRequests(total)} stayed encrypted, and ${total === 1 ? 'is' : 'are'} tried again`;
  return {
    requests: total,
    attempts: attempts.map(({ byMs, requests }) => ({
      by: byMs === undefined ? null : new Date(byMs).toISOString(),
      requests,
    })),
    summary: `${subject}${attempts.length > 1 ? ':' : ''}${times.join(';')}.`,
  };
}

/** Returns what the requests wait for, and a sentence that qualifies it. */
function describeWait({ nextRoundMs, obstacle, needsConsent }: Outlook): {
  awaited: string | undefined;
  caveat: string;
} {
  const round = nextRoundMs === undefined ? undefined : `the round at ${formatMinute(nextRoundMs)}`;
  if (!needsConsent) return { awaited: round, caveat: obstacle ? ` However, ${obstacle}.` : '' };
  const caveat = ` The deadline is ${round ?? 'the next round'}: if it is published without this node, the waiting requests are lost.`;
  return { awaited: 'your consent', caveat };
}

function renderPeriod(period: ReportedPeriod, empty: string): Account['current'] {
  const { round, sinceMs, untilMs, outcomes } = period;
  return {
    round,
    since: new Date(sinceMs).toISOString(),
    until: new Date(untilMs).toISOString(),
    requests: countOutcomes(outcomes),
    outcomes,
    lost: countOutcomes(outcomes, LOSSES),
    summary: summarise(period, round === null ? undefined : `round ${round}`, empty),
  };
}

const formatTotal = ({ outcomes, isApproximate }: ReportedPeriod): string =>
  `${isApproximate ? 'About ' : ''}${formatRequests(countOutcomes(outcomes))}`;

function summarise(period: ReportedPeriod, round: string | undefined, empty: string): string {
  const { outcomes } = period;
  const requests = countOutcomes(outcomes);
  if (requests === 0) return empty;
  const total = formatTotal(period);
  const [first, ...others] = Object.keys(outcomes) as Outcome[];
  if (others.length === 0) return `${total} ${getPredicate(first, requests, round)}.`;
  return `${total}. ${formatOutcomes(outcomes, round)}.`;
}
