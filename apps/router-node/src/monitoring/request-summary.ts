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

type Facts = Partial<Pick<Status, 'names' | 'reports' | 'signals'>> & {
  /** A clause that explains why the next round may not count the requests. */
  readonly obstacle?: string | undefined;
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
    else sentences.push(describeOutlook(facts, counted));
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

function describeOutlook({ obstacle }: Facts, counted: number): string {
  return `${formatCount(counted)} ${obstacle ? `would count, but ${obstacle}` : getPredicate('waiting', counted)}.`;
}
