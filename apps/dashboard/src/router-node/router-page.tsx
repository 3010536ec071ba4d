/** The node's dashboard page: what routing saves, the node's contributions and the fleet's results. */
import {
  type PublishedSignal,
  type RouterNodeStatus,
  type RoutingDecisions,
  type UsagePeriod,
  type UsageReport,
} from '@secagg/client';
import { type ComponentChildren } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { useNow, usePolled } from '../api/request';
import { formatCount, formatDate, formatDuration } from '../parts/format';
import { PageHeader, type PageProps } from '../parts/page-header';
import { type DueItem, Verdict } from '../parts/verdict';
import { hasQuality } from '../parts/signal-rows';
import { EstimatesPanel } from './estimates-panel';
import { listScoreWarnings, SavingsPanel } from './savings-panel';
import { TrafficPanel } from './traffic-panel';
import { FleetPanels, SLOW_POLL_MS } from './fleet-panels';
import { DecisionsPanel, HealthPanel, listHealthWarnings } from './routing-panels';

const STATUS_POLL_MS = 3000;

const summaries = {
  good: 'This router is participating in rounds',
  due: 'This router is participating but needs attention',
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
  const [lastParticipation] = status?.participations ?? [];
  return (
    <>
      <PageHeader service={session.id} session={session} onLogOut={onLogOut} />
      <main id="content">
        {status ? (
          <>
            <SavingsPanel usage={usage} period={period} onPeriod={setPeriod} />
            <Verdict
              words={
                status.standalone
                  ? standaloneSummaries
                  : lastParticipation
                    ? summaries
                    : { ...summaries, good: 'This router is ready for its first round' }
              }
              due={listDueItems(status, !session.needs_login, hasQuality(signal.data))}
              isAway={problem !== undefined}
            >
              {describeMembership(status, now)}
            </Verdict>
            <div class="grid">
              <TrafficPanel usage={usage} />
              <EstimatesPanel latest={latest} isStandalone={status.standalone === true} />
            </div>
            <Details title="Model health and latest decisions">
              <HealthPanel models={status.routing?.models ?? []} now={now} />
              <DecisionsPanel decisions={decisions} />
            </Details>
            {status.standalone ? null : (
              <Details title="Fleet, rounds and privacy">
                <FleetPanels status={status} signal={signal} now={now} />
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

const Details = ({ title, children }: { title: string; children: ComponentChildren }) => (
  <details class="more">
    <summary>{title}</summary>
    <div class="grid">{children}</div>
  </details>
);

function describeMembership(
  { standalone, participations: [last], coordinator }: RouterNodeStatus,
  now: number,
): string {
  if (standalone) return 'It learns from your own traffic, and shares nothing.';
  const round = last ? `It last participated in round ${last.round}.` : 'It has not participated in a round yet.';
  if (!coordinator.last_contact || coordinator.reachable) return round;
  return `${round} The coordinator last responded ${formatDuration(now - Date.parse(coordinator.last_contact))} ago.`;
}

/**
 * Lists the actions required from the node's operator, most urgent first.
 * @param isOpen Whether the node accepts requests without authentication.
 */
function listDueItems(status: RouterNodeStatus, isOpen: boolean, fleetHasScores: boolean): DueItem[] {
  const { privacy, quarantine, last_refusal: refusal, participations, certificate, names } = status;
  const unhonouredReceipts = status.receipts_not_honoured.length;
  const due: DueItem[] = [];
  const add = (detail: string, action: string, command?: string) =>
    void due.push({ severity: 'due', detail, action, command });
  if (privacy && privacy.remaining_rho <= 0)
    add(
      "This router's privacy budget is exhausted.",
      privacy.window_days === null
        ? 'It will skip rounds until you raise budgetRho.'
        : 'It will skip rounds until earlier spending leaves the window.',
    );
  if (quarantine)
    add(
      `The coordinator has quarantined this router until round ${quarantine.until_round}.`,
      'Its contributions were flagged in too many rounds. Check that the gateway reports accurate data.',
    );
  // Only show a declined round if the node has not participated in a later one.
  if (refusal && participations.every(({ round }) => round <= refusal.round))
    add(`This router did not join round ${refusal.round}.`, `${refusal.problem} (${refusal.code})`);
  if (unhonouredReceipts > 0)
    add(
      'The coordinator issued a receipt but excluded the contribution ' +
        `(${unhonouredReceipts === 1 ? 'once' : `${unhonouredReceipts} times`}).`,
      "Send the evidence to the fleet's authority.",
      'secagg evidence list --help',
    );
  if (certificate?.is_due === true)
    add(
      `This node's certificate expires on ${formatDate(certificate.ends)}.`,
      "The node has requested a renewal, which the fleet's authority must approve.",
    );
  if (names && names.catalogue !== null && names.unlisted > 0) {
    const [mostCommon] = Object.entries(status.missing_keys).sort(([, x], [, y]) => y - x);
    add(
      `Rounds cannot use ${formatCount(names.unlisted)} pending requests ` +
        'because their models or tasks are not in the catalogue.',
      `${mostCommon ? `The most common is ${mostCommon[0]}. ` : ''}Map them to the fleet's names in aliasesFile.`,
      'secagg names --help',
    );
  }
  const warnings = status.warnings ?? [];
  for (const { source, detail, action, count = 1 } of warnings) {
    const occurrences = count > 1 ? ` (${formatCount(count)} times)` : '';
    add(`${source === 'node' ? '' : `reported by ${source}: `}${detail}${occurrences}`, action);
  }
  return [
    ...(status.not_ready ?? []).map(({ detail, action }) => ({ severity: 'broken' as const, detail, action })),
    ...listHealthWarnings(status.routing?.models),
    ...due,
    ...listScoreWarnings(status.scores, fleetHasScores && status.fleet_advice?.mode !== 'verify'),
    ...(isOpen && !warnings.some(({ code }) => code === 'no_token') ? [unauthenticatedNote] : []),
  ];
}

const unauthenticatedNote: DueItem = {
  severity: 'note',
  detail: 'Any process that can reach this node can read this data.',
  action: 'Set tokenFile (SECAGG_TOKEN_FILE) to require a login.',
};
