/** The node's dashboard page: its recommendation, what routing saves, and the fleet's results. */
import {
  type PublishedSignal,
  type RouterNodeStatus,
  type RoutingDecisions,
  type UsagePeriod,
  type UsageReport,
} from '@secagg/client';
import { type Recommendations } from '@secagg/comparison';
import { getVerdict } from '@secagg/conditions';
import { type RegressionReport } from '@secagg/schema/internal';
import { type ComponentChildren } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { useNow, usePolled } from '../api/request';
import { ModelsPanel, REPORT_POLL_MS } from '../models/models-panel';
import { formatDuration } from '../parts/format';
import { PageHeader, type PageProps } from '../parts/page-header';
import { Details } from '../parts/panel';
import { type DueItem, renderInlineCode, Verdict } from '../parts/verdict';
import { EstimatesPanel } from './estimates-panel';
import { OwnValuesPanel } from './own-values-panel';
import { RecommendationPanel } from './recommendation-panel';
import { SavingsPanel } from './savings-panel';
import { TrafficPanel } from './traffic-panel';
import { FleetPanels, SLOW_POLL_MS } from './fleet-panels';
import { DecisionsPanel, HealthPanel } from './routing-panels';

const STATUS_POLL_MS = 3000;

const summaries = {
  good: 'This router is participating in rounds',
  due: 'This router needs attention',
  bad: 'This router cannot participate in rounds',
};

const standaloneSummaries = {
  good: 'This router is running',
  due: 'This router is running but needs attention',
  bad: 'This router is not ready',
};

export function RouterPage({ session, onLogOut, onExpired }: PageProps) {
  const statusPoll = usePolled<RouterNodeStatus>('/v1/status', STATUS_POLL_MS);
  const { data: status, problem } = statusPoll;
  const now = useNow(status?.now);
  useEffect(() => {
    if (problem?.code === 'bad_token') onExpired();
  }, [problem, onExpired]);
  const latest = status?.signal_round ?? undefined;
  const signal = usePolled<PublishedSignal>(latest === undefined ? undefined : '/v1/signal', SLOW_POLL_MS, latest);
  const [period, setPeriod] = useState<UsagePeriod>('month');
  const usage = usePolled<UsageReport>(`/v1/rank/usage?period=${period}`, STATUS_POLL_MS);
  const decisions = usePolled<RoutingDecisions>('/v1/rank/decisions?limit=5', STATUS_POLL_MS);
  const comparisons = status?.comparisons as Recommendations | undefined;
  const isMember = status !== undefined && !status.standalone;
  const report = usePolled<RegressionReport>(isMember ? '/v1/regressions' : undefined, REPORT_POLL_MS, latest);
  // Rounds that withheld every pair can still support a regression report together.
  const hasReport = report.data?.models.some(({ measures }) => measures.length) === true;
  // A fleet's first round often precedes its traffic, or leaves every pair closed.
  const isEmpty = signal.data && !signal.data.vector && Object.keys(signal.data.signal.reward_signals).length === 0;
  const awaitsValues = isMember && !hasReport && (latest === undefined || isEmpty);
  const hasEncrypted = status?.due?.some(({ reason }) => reason === 'requests_encrypted');
  // A node that only compares models or contributes to a fleet has nothing to report about routing.
  const showsRouting = !(comparisons || isMember) || period !== 'month' || Boolean(usage.data?.requests);
  return (
    <>
      <PageHeader service={session.id} session={session} onLogOut={onLogOut} />
      <main id="content">
        {status ? (
          <>
            {comparisons ? <RecommendationPanel report={comparisons} /> : null}
            {showsRouting ? <SavingsPanel usage={usage} period={period} onPeriod={setPeriod} /> : null}
            <Verdict
              words={chooseSummaries(status)}
              due={listDueItems(status, !session.needs_login)}
              isAway={problem !== undefined}
            >
              {status.results && renderInlineCode(status.results.summary)} {describeRequests(status)}{' '}
              {describeMembership(status, now)}
            </Verdict>
            {awaitsValues ? <OwnValuesPanel /> : null}
            {isMember && (latest !== undefined || hasReport) ? (
              <ModelsPanel
                report={report}
                signalPath={latest === undefined ? undefined : '/v1/signal'}
                round={latest}
                isOutdated={status.results?.is_overdue === true}
                hasOwnValues
                lowerModels={status.below_fleet?.map(({ model }) => model)}
              />
            ) : null}
            {!awaitsValues && hasEncrypted && signal.data ? <OwnValuesPanel result={signal.data} /> : null}
            <div class="grid">
              {showsRouting ? <TrafficPanel usage={usage} /> : null}
              <EstimatesPanel latest={signal.data} isStandalone={status.standalone === true} />
            </div>
            {showsRouting || status.routing?.models.length || decisions.data?.decisions.length ? (
              <Details title="Model health and latest decisions">
                <HealthPanel models={status.routing?.models ?? []} now={now} />
                <DecisionsPanel decisions={decisions} />
              </Details>
            ) : null}
            {status.standalone ? null : (
              <Details title="Fleet, rounds and privacy">
                <FleetPanels status={status} signal={signal} showsRouting={showsRouting} now={now} />
              </Details>
            )}
          </>
        ) : (
          <p class="loading">{problem ? 'The node is not responding. Retrying …' : 'Loading …'}</p>
        )}
      </main>
    </>
  );
}

function chooseSummaries({ standalone, participations, due = [] }: RouterNodeStatus): typeof summaries {
  if (standalone) return standaloneSummaries;
  const isAtFault = getVerdict(due.filter(({ reason }) => reason !== 'result_overdue')) === 'broken';
  return {
    ...summaries,
    ...(participations.length === 0 && { good: 'This router is ready for its first round' }),
    ...(!isAtFault && { bad: "The fleet's result is overdue" }),
  };
}

const describeRequests = ({ requests }: RouterNodeStatus): ComponentChildren =>
  requests && renderInlineCode([requests.summary, ...requests.not_counted.map(({ detail }) => detail)].join(' '));

function describeMembership(
  { standalone, comparisons, participations: [last], coordinator }: RouterNodeStatus,
  now: number,
): string {
  if (standalone && comparisons)
    return 'It belongs to no fleet. Sampled prompts reach the compared models and the judge.';
  if (standalone) return 'It learns from your own traffic, and belongs to no fleet.';
  const round = last ? `It last participated in round ${last.round}.` : 'It has not participated in a round yet.';
  if (!coordinator.last_contact || coordinator.reachable) return round;
  return `${round} The coordinator last responded ${formatDuration(now - Date.parse(coordinator.last_contact))} ago.`;
}

/** @param isOpen Whether this page is shown without a login. */
const listDueItems = ({ due = [] }: RouterNodeStatus, isOpen: boolean): DueItem[] =>
  isOpen && !due.some(({ reason }) => reason === 'no_token') ? [...due, unauthenticatedNote] : due;

const unauthenticatedNote: DueItem = {
  severity: 'note',
  detail: 'Any process that can reach this node can read this data.',
  action: 'Set tokenFile (SECAGG_TOKEN_FILE) to require a login.',
};
