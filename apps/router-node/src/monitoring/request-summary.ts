/** Explains to a node's owner what will happen to the requests of the current period. */
import { type RouterNodeStatus as Status } from '@secagg/client';
import { getPredicate } from '../conditions/outcome-phrases';
import { type Forecast } from '../worker/account/request-forecast';

const CAUSES = {
  unlisted: 'a model or task that the fleet does not list (run `secagg names`)',
  unsampled:
    'a limit per pair, node or requester; rounds count a random sample, and with scoresPerPair some further scores',
  stale: "a report that arrived more than one period late (check the sender's clock)",
  later_attempt: 'a retry or fallback of a call that already counts',
  unverified_mark: "a comparison's mark that this node cannot verify",
  displaced: 'signals, which replace individual reports in a round',
  signal: "the limits on signals (see this node's problems)",
};

type Facts = Partial<
  Pick<Status, 'last_refusal' | 'names' | 'not_ready' | 'periods' | 'privacy' | 'quarantine' | 'reports' | 'signals'>
> & {
  /** Whether the node is new, and the fleet's current period began before it joined. */
  readonly hasJoinedLate?: boolean;
};

const formatCount = (count: number): string => count.toLocaleString('en-US');
const sumCounts = (counts: Readonly<Record<string, number>>): number =>
  Object.values(counts).reduce((sum, count) => sum + count, 0);

export function summariseRequests(forecast: Forecast, facts: Facts): Status['requests'] {
  const { signals, names, reports } = facts;
  const signalled = Math.round(signals?.requests ?? 0);
  const fromSignals = Math.min(signalled, Math.round(signals?.counted ?? 0));
  const omitted = {
    ...forecast.omitted,
    displaced: fromSignals > 0 ? forecast.counted : 0,
    signal: signalled - fromSignals,
  };
  const counted = fromSignals || forecast.counted;
  const received = counted + sumCounts(omitted);
  const hasTerms = Boolean(names?.catalogue) && (signalled === 0 || signals?.counted !== null);
  const span = forecast.startMs === undefined ? 'since its last round' : 'in this period';
  const sentences = [`This node received ${formatCount(received)} ${received === 1 ? 'request' : 'requests'} ${span}.`];
  if (received > 0) {
    if (!hasTerms) sentences.push("It does not know the fleet's models yet.");
    else sentences.push(describeOutlook(forecast, facts, counted));
  }
  if (facts.hasJoinedLate)
    sentences.push("It joined during the fleet's current period, so its first round comes later, after a full period.");
  else if (hasTerms && fromSignals === 0 && forecast.closed > 0)
    sentences.push(
      `${formatCount(forecast.closed)} of them are in pairs that stayed encrypted in the last round, and may be ${forecast.isCarrying ? 'carried to a later one' : 'lost'}.`,
    );
  const rejected = sumCounts(reports?.rejected ?? {});
  if (rejected > 0)
    sentences.push(
      `Invalid reports since it started: ${formatCount(rejected)} (${Object.keys(reports?.rejected ?? {}).join(', ')}).`,
    );
  return {
    since: forecast.startMs === undefined ? null : new Date(forecast.startMs).toISOString(),
    received,
    counted: hasTerms ? counted : null,
    summary: sentences.join(' '),
    not_counted: Object.entries(omitted)
      .filter(([, requests]) => hasTerms && requests > 0)
      .map(([reason, requests]) => ({
        reason,
        requests,
        detail: `${formatCount(requests)} will not count because of ${CAUSES[reason as keyof typeof omitted]}.`,
      })),
  };
}

function describeOutlook(forecast: Forecast, facts: Facts, counted: number): string {
  const obstacle = findObstacle(forecast, facts);
  return `${formatCount(counted)} ${obstacle ? `would count, but ${obstacle}` : getPredicate('waiting', counted)}.`;
}

/** Returns a clause that explains why the node may not take part in the next round, if it knows a reason. */
export function findObstacle({ isPartial }: Forecast, facts: Facts): string | undefined {
  const { not_ready: notReady = [], last_refusal: rejection, periods, privacy, quarantine } = facts;
  if (notReady.length > 0 || periods?.is_retention_too_short) return 'the node cannot take part in rounds';
  if ((privacy && privacy.remaining_rho <= 0) || rejection?.code === 'budget_exhausted')
    return 'the node skips rounds while its privacy budget is exhausted';
  if (quarantine) return `the node is quarantined until round ${quarantine.until_round}`;
  if (facts.hasJoinedLate) return 'the node expects to skip the next round, whose period began before it started';
  if (isPartial) return "the fleet's period began earlier, so the node may have to skip one round";
  return undefined;
}
