/** The node's page: its status and the fleet's results, with the panels of the features that are in use. */
import {
  type PublishedSignal,
  type RouterNodeStatus,
  type RoutingDecisions,
  type UsagePeriod,
  type UsageReport,
} from '@secagg/client';
import { type Recommendations } from '@secagg/comparison/report-schema';
import { arrangeProblems, isRouting } from '@secagg/conditions/layout';
import { type Problem, useNow, usePolled } from '@secagg/dashboard/api/request';
import { type FleetRow } from '@secagg/dashboard/models/fleet-rows';
import { ModelsPanel, REPORT_POLL_MS } from '@secagg/dashboard/models/models-panel.tsx';
import { OtherNotes, PrivacyNotes } from '@secagg/dashboard/parts/notes.tsx';
import { PageHeader, type PageProps } from '@secagg/dashboard/parts/page-header.tsx';
import { Details } from '@secagg/dashboard/parts/panel.tsx';
import { renderInlineCode } from '@secagg/dashboard/parts/inline-code.tsx';
import { type DueItem } from '@secagg/dashboard/parts/problems.tsx';
import { Verdict } from '@secagg/dashboard/parts/verdict.tsx';
import { listPublishedKeys } from '@secagg/schema/internal/layout/displayed-values';
import { type RegressionReport } from '@secagg/schema/internal/regression-report';
import { useEffect, useState } from 'preact/hooks';
import { ConnectionPanel } from './connection-panel';
import { AdvicePanel } from './features/advice-panel';
import { EstimatesPanel } from './features/estimates-panel';
import { RecommendationPanel } from './features/recommendation-panel';
import { DecisionsPanel, HealthPanel } from './features/routing-panels';
import { SavingsPanel } from './features/savings-panel';
import { TrafficPanel } from './features/traffic-panel';
import { FleetPanels, SLOW_POLL_MS } from './fleet-panels';
import { chooseSummaries, describeCaveat, describeMembership, describeSchedule } from './headline-wording';
import { OwnComparisonTable } from './own-comparison';
import { OwnValuesPanel } from './own-values-panel';
import { PeriodSummary } from './period-summary';
import './features/features.css';
import './router-page.css';

const STATUS_POLL_MS = 3000;

export function RouterPage({ session, onLogOut, onExpired, onToggleZone }: PageProps) {
  const statusPoll = usePolled<RouterNodeStatus>('/v1/status', STATUS_POLL_MS);
  const { data: status, problem } = statusPoll;
  const now = useNow(status?.now);
  useEffect(() => {
    if (problem?.code === 'bad_token') onExpired();
  }, [problem, onExpired]);
  const latest = status?.signal_round ?? undefined;
  const signal = usePolled<PublishedSignal>(latest === undefined ? undefined : '/v1/signal', SLOW_POLL_MS, latest);
  const [period, setPeriod] = useState<UsagePeriod>('month');
  const [fleetRows, setFleetRows] = useState<readonly FleetRow[]>();
  const usage = usePolled<UsageReport>(`/v1/rank/usage?period=${period}`, STATUS_POLL_MS);
  const decisions = usePolled<RoutingDecisions>('/v1/rank/decisions?limit=5', STATUS_POLL_MS);
  const comparisons = status?.comparisons as Recommendations | undefined;
  const isMember = status !== undefined && !status.standalone;
  const report = usePolled<RegressionReport>(isMember ? '/v1/regressions' : undefined, REPORT_POLL_MS, latest);
  // Rounds that withheld every pair can still support a regression report together.
  const hasReport = report.data?.models.some(({ measures }) => measures.length) === true;
  // A fleet's first round often precedes its traffic, or leaves every pair closed.
  const isEmpty = signal.data && !signal.data.vector && listPublishedKeys(signal.data).length === 0;
  const awaitsValues = isMember && !hasReport && (latest === undefined || isEmpty);
  // A node that only compares models or contributes to a fleet has nothing to report about routing.
  const showsRouting = !(comparisons || isMember) || period !== 'month' || Boolean(usage.data?.requests);
  const showsDecisions = showsRouting || Boolean(decisions.data?.decisions.length);
  const { leading, notes } = arrangeProblems(status ? listDueItems(status, !session.needs_login) : [], status);
  const leadsWithStatus = leading.length > 0 || problem !== undefined;
  const headline = status && (
    <Verdict
      words={chooseSummaries(status)}
      waiting={describeCaveat(status)}
      due={leading}
      isAway={problem !== undefined}
    >
      <PeriodSummary status={status} />
      <p class="since">
        {renderInlineCode(describeSchedule(status))} {describeMembership(status, now)}
      </p>
      <PrivacyNotes notes={notes} />
    </Verdict>
  );
  return (
    <>
      <PageHeader service={session.id} session={session} onLogOut={onLogOut} onToggleZone={onToggleZone} />
      <main id="content">
        {status ? (
          <>
            {leadsWithStatus ? headline : null}
            {comparisons ? <RecommendationPanel report={comparisons} /> : null}
            {showsRouting ? <SavingsPanel usage={usage} period={period} onPeriod={setPeriod} /> : null}
            {leadsWithStatus ? null : headline}
            {status.connection ? <ConnectionPanel guide={status.connection} /> : null}
            {awaitsValues ? <OwnValuesPanel /> : null}
            {isMember && (latest !== undefined || hasReport) ? (
              <ModelsPanel
                report={report}
                signalPath={latest === undefined ? undefined : '/v1/signal'}
                round={latest}
                isOutdated={status.results?.is_overdue === true}
                ownValues={{ Comparison: OwnComparisonTable }}
                onRows={setFleetRows}
                lowerModels={status.below_fleet}
                slowerPairs={status.slower_than_fleet}
              />
            ) : null}
            {!awaitsValues && fleetRows ? <OwnValuesPanel fleetRows={fleetRows} /> : null}
            <OtherNotes notes={notes} />
            {/* For a member that does not route, the priors would only repeat the table of models. */}
            {showsRouting || !isMember ? (
              <div class="grid">
                {showsRouting ? <TrafficPanel usage={usage} /> : null}
                <EstimatesPanel latest={signal.data} isStandalone={status.standalone === true} />
              </div>
            ) : null}
            {showsDecisions || status.routing?.models.length ? (
              <Details title={showsDecisions ? 'Model health and latest decisions' : 'Model health'}>
                <HealthPanel models={status.routing?.models ?? []} isRouting={isRouting(status)} now={now} />
                {showsDecisions ? <DecisionsPanel decisions={decisions} /> : null}
              </Details>
            ) : null}
            {status.standalone ? null : (
              <Details title="Fleet, rounds and privacy">
                {showsRouting && status.fleet_advice ? <AdvicePanel advice={status.fleet_advice} /> : null}
                <FleetPanels status={status} now={now} />
              </Details>
            )}
          </>
        ) : (
          <p class="loading">{problem ? describeFailure(problem) : 'Loading …'}</p>
        )}
      </main>
    </>
  );
}

const describeFailure = ({ code, detail }: Problem): string =>
  code === 'unreachable'
    ? 'The node is not responding. Retrying …'
    : `Could not load the node's status: ${detail} (${code}). Retrying …`;

/** @param isOpen Whether this page is shown without a login. */
const listDueItems = ({ due = [] }: RouterNodeStatus, isOpen: boolean): DueItem[] =>
  isOpen && !due.some(({ reason }) => reason === 'no_token') ? [...due, unauthenticatedNote] : due;

const unauthenticatedNote: DueItem = {
  reason: 'no_login',
  title: 'This page has no login',
  severity: 'note',
  detail: 'Any process that can reach this node can read this data.',
  action: 'Set tokenFile (SECAGG_TOKEN_FILE) to require a login.',
};
