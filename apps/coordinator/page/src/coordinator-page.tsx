import { arrangeProblems } from '@secagg/conditions/layout';
import {
  type ClusterBudget,
  type ClusterRouters,
  type ListedRound,
  type Overview,
  type RoundList,
  type RoundProgress,
  type WaitingEnrolments,
} from '@secagg/coordinator-api/coordinator/replies';
import { type PublishedSignal } from '@secagg/coordinator-api/published-signal';
import { type Polled, useNow, usePolled } from '@secagg/dashboard/api/request';
import { ModelsPanel, REPORT_POLL_MS } from '@secagg/dashboard/models/models-panel.tsx';
import { formatDate, formatNumber, formatRelativeTime, truncateId } from '@secagg/dashboard/parts/format';
import { renderInlineCode } from '@secagg/dashboard/parts/inline-code.tsx';
import { type RegressionReport } from '@secagg/schema/internal/regression-report';
import { useEffect, useState } from 'preact/hooks';
import { AttendancePanel } from './attendance-panel';
import { BudgetPanel } from './budget-panel';
import { Executable, withExecutable } from './fleet-command';
import { Headline } from './headline';
import { LinkedRound } from './linked-round';
import { RoundLink } from './round-link';
import { isRunning, renderOutcome, RoundPanel } from './round-panel';
import { RoutersPanel } from './routers-panel';
import { TrendsPanel } from './trends-panel';
import { OtherNotes } from '@secagg/dashboard/parts/notes.tsx';
import { PageHeader, type PageProps } from '@secagg/dashboard/parts/page-header.tsx';
import { Details, Empty, Loaded, Panel, Status } from '@secagg/dashboard/parts/panel.tsx';
import { Select } from '@secagg/dashboard/parts/select.tsx';
import { Table } from '@secagg/dashboard/parts/table.tsx';
import { type DueItem } from '@secagg/dashboard/parts/problems.tsx';
import { changeView, useView } from '@secagg/dashboard/view/current-view';

const OVERVIEW_POLL_MS = 3000;
const FAST_POLL_MS = 1000;
const SLOW_POLL_MS = 60_000;

export function CoordinatorPage({ session, onLogOut, onExpired, onToggleZone }: PageProps) {
  const overviewPoll = usePolled<Overview>('/v1/overview', OVERVIEW_POLL_MS);
  const { data: overview } = overviewPoll;
  const now = useNow(overview?.now);
  const { cluster: chosen, round: linkedRound } = useView();
  const clusters = overview?.clusters ?? [];
  const cluster =
    clusters.find((entry) => entry.cluster === chosen) ?? clusters.find((entry) => entry.planned) ?? clusters[0];
  const clusterNames = Object.fromEntries(clusters.map((entry) => [entry.cluster, getClusterName(entry)]));
  const path = cluster && `/v1/clusters/${cluster.cluster}`;
  const [wasRunning, setWasRunning] = useState(false);
  const rounds = usePolled<RoundList>(
    path && `${path}/rounds?limit=50`,
    wasRunning ? FAST_POLL_MS : OVERVIEW_POLL_MS,
    cluster?.latest?.round,
  );
  // The overview is public but the round list requires a login, so use the list to detect an expired session.
  useEffect(() => {
    if (rounds.problem?.code === 'bad_token') onExpired();
  }, [rounds.problem, onExpired]);
  const latestRound = rounds.data?.rounds[0];
  const running = latestRound !== undefined && isRunning(latestRound.phase);
  useEffect(() => setWasRunning(running), [running]);
  const progress = usePolled<RoundProgress>(
    latestRound?.has_progress && path ? `${path}/rounds/${latestRound.round}/progress` : undefined,
    running ? FAST_POLL_MS : SLOW_POLL_MS,
    latestRound?.phase,
  );
  // The last published round may be too old to appear in the round list.
  const published = cluster?.published ?? rounds.data?.rounds.find(({ phase }) => phase === 'published');
  const signal = usePolled<PublishedSignal>(
    published && path ? `${path}/signal` : undefined,
    SLOW_POLL_MS,
    published?.round,
  );

  const ended = rounds.data?.rounds.find(({ phase }) => !isRunning(phase))?.round;
  const budget = usePolled<ClusterBudget>(
    cluster?.planned ? `${path}/budget` : undefined,
    SLOW_POLL_MS,
    latestRound?.phase,
  );
  const routers = usePolled<ClusterRouters>(path && `${path}/routers`, OVERVIEW_POLL_MS);
  const enrolments = usePolled<{ enrolments: WaitingEnrolments }>('/v1/enrolments', OVERVIEW_POLL_MS);
  const report = usePolled<RegressionReport>(path && `${path}/regressions`, REPORT_POLL_MS, ended);

  const isClusterGone = chosen !== undefined && cluster !== undefined && cluster.cluster !== chosen;
  const problems = arrangeProblems(overview ? listDueItems(overview) : []);
  return (
    <Executable.Provider value={overview?.executable}>
      <PageHeader
        service={overview ? `Fleet ${overview.fleet}` : 'Coordinator'}
        session={session}
        onLogOut={onLogOut}
        onToggleZone={onToggleZone}
      >
        {clusters.length > 1 ? (
          <label>
            Cluster{' '}
            <Select
              name="Cluster"
              value={cluster?.cluster}
              options={clusterNames}
              onChange={(hash) => changeView({ cluster: hash, round: undefined })}
            />
          </label>
        ) : null}
      </PageHeader>
      <main id="content">
        <Headline glance={overviewPoll} {...problems} cluster={cluster} published={published} now={now} />
        {isClusterGone ? (
          <p class="note">This fleet lacks the link's cluster, so the page shows {getClusterName(cluster)}.</p>
        ) : null}
        {path && linkedRound !== undefined && !isClusterGone ? (
          <LinkedRound path={path} round={linkedRound} now={now} />
        ) : null}
        {path ? <ModelsPanel report={report} signalPath={published && `${path}/signal`} round={ended} /> : null}
        {path ? (
          <div class="grid">
            <AttendancePanel routers={routers} />
            <BudgetPanel budget={budget} isPlanned={cluster?.planned ?? false} />
          </div>
        ) : null}
        <OtherNotes notes={problems.notes} />
        {/* Without the overview, an empty panel would claim that there is nothing to show. */}
        {overview ? (
          <>
            <Details title="Trends by task">
              <TrendsPanel path={path} latest={published && (ended ?? published.round)} signal={signal.data} />
            </Details>
            <Details title="Rounds, routers and committee">
              <RoundPanel rounds={rounds} progress={progress} cluster={cluster} now={now} />
              <History rounds={rounds} now={now} />
              <RoutersPanel routers={routers} enrolments={enrolments} now={now} />
              <CommitteePanel overview={overview} now={now} />
            </Details>
          </>
        ) : null}
      </main>
    </Executable.Provider>
  );
}

/** Shows the committee members, who decrypt the sums, and whether each is online. */
const CommitteePanel = ({ overview, now }: { overview: Overview; now: number }) => {
  const { epoch } = overview;
  return (
    <Panel
      id="committee"
      title="Committee"
      aside={epoch ? `epoch ${epoch.epoch}, until ${formatDate(epoch.not_after)}` : undefined}
    >
      {epoch ? (
        <>
          <p class="fact">
            <strong>
              {epoch.members.filter(({ answers }) => answers).length} of {overview.committee.seats}
            </strong>{' '}
            members are online. A round needs {overview.committee.to_decide}.
          </p>
          <ul class="rows">
            {epoch.members.map(({ party, last_seen: seen, answers }) => (
              <li key={party}>
                <span>{party}</span>
                <Status tone={answers === null ? 'quiet' : answers ? 'good' : 'due'}>
                  {answers ? 'Online' : seen === null ? 'Not seen yet' : `Last seen ${formatRelativeTime(seen, now)}`}
                </Status>
              </li>
            ))}
          </ul>
        </>
      ) : (
        <Empty title="No active committee">Rounds can start once all members have joined the committee.</Empty>
      )}
    </Panel>
  );
};

const History = ({ rounds, now }: { rounds: Polled<RoundList>; now: number }) => (
  <Panel id="history" title="History">
    <Loaded from={rounds}>
      {({ rounds: all }) => {
        const finished = all.filter(({ phase }) => !isRunning(phase));
        return finished.length === 0 ? (
          <Empty title="No finished rounds yet">
            Finished rounds appear here with their outcome, and the reason if they produced no result.
          </Empty>
        ) : (
          <Rounds rounds={finished} now={now} />
        );
      }}
    </Loaded>
  </Panel>
);

function formatEpsilon({ result }: ListedRound): string {
  if (!result) return '–';
  if (result.epsilon === null) return 'no noise';
  const drawn = result.sampling ? ` (${formatNumber(result.sampling.drawn_epsilon)} if known to be drawn)` : '';
  return `${formatNumber(result.epsilon)}${drawn}`;
}

const Rounds = ({ rounds, now }: { rounds: readonly ListedRound[]; now: number }) => (
  <Table
    panel="history"
    rows={rounds}
    keyOf={({ round }) => round}
    noteOf={({ advice }) => (advice ? renderInlineCode(advice.detail) : undefined)}
    columns={[
      { title: 'Round', kind: 'head', cell: ({ round }) => <RoundLink round={round}>{round}</RoundLink> },
      { title: 'Outcome', kind: 'lead', cell: renderOutcome },
      {
        title: 'Routers',
        kind: 'number',
        cell: ({ result, contributions }) => result?.participants ?? contributions,
      },
      { title: 'Epsilon', kind: 'number', cell: formatEpsilon },
      { title: 'Ended', cell: ({ finished_at: at }) => (at ? formatRelativeTime(at, now) : '') },
    ]}
  />
);

/** Lists the required actions, labelled by cluster if there is more than one cluster. */
const listDueItems = ({ due, clusters, executable }: Overview): DueItem[] =>
  due.map(({ cluster, command, steps, ...problem }) => {
    const adapt = (own: string | null): string | null => own && withExecutable(own, executable);
    const item = {
      ...problem,
      command: adapt(command),
      steps: steps?.map((step) => (step.is_own ? { ...step, command: adapt(step.command) } : step)),
    };
    const about = clusters.length > 1 ? clusters.find((entry) => entry.cluster === cluster) : undefined;
    return about ? { ...item, of: getClusterName(about) } : item;
  });

/** Returns a cluster's display name, or its abbreviated hash if it has none. */
const getClusterName = ({ name, cluster }: Overview['clusters'][number]): string => name ?? truncateId(cluster);
