import {
  type BudgetOutlook,
  type ClusterBudget,
  type ClusterRouters,
  type ListedRound,
  type Overview,
  type PublishedSignal,
  type RoundList,
  type RoundProgress,
  type WaitingEnrolments,
} from '@secagg/client';
import { type SuspicionReport } from '@secagg/schema';
import { useEffect, useState } from 'preact/hooks';
import { type Polled, useNow, usePolled } from '../api/request';
import { PageHeader, type PageProps } from '../parts/page-header';
import { Select } from '../parts/select';
import { type DueItem, Verdict } from '../parts/verdict';
import { Aggregate } from '../parts/aggregate';
import { hasQuality } from '../parts/signal-rows';
import { EstimatesPanel } from './estimates-panel';
import { isRunning, describeOutcome, RoundPanel } from './round-panel';
import { RoutersPanel } from './routers-panel';
import { TrendsPanel } from './trends-panel';
import { formatDate, formatNumber, formatPercent, formatRelativeTime, truncateId } from '../parts/format';
import { Empty, Fact, Loaded, Panel, Status } from '../parts/panel';
import { Table } from '../parts/table';
import { Chart } from '../parts/chart';

const OVERVIEW_POLL_MS = 3000;
const FAST_POLL_MS = 1000;
const SLOW_POLL_MS = 60_000;

export function CoordinatorPage({ session, onLogOut, onExpired }: PageProps) {
  const overviewPoll = usePolled<Overview>('/v1/overview', OVERVIEW_POLL_MS);
  const { data: overview } = overviewPoll;
  const now = useNow(overview?.now);
  const [chosen, setChosen] = useState<string>();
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
  const suspicion = usePolled<SuspicionReport>(path && `${path}/suspicion`, SLOW_POLL_MS, ended);
  const enrolments = usePolled<{ enrolments: WaitingEnrolments }>('/v1/enrolments', OVERVIEW_POLL_MS);

  return (
    <>
      <PageHeader service={overview ? `Fleet ${overview.fleet}` : 'Coordinator'} session={session} onLogOut={onLogOut}>
        {clusters.length > 1 ? (
          <label>
            Cluster <Select name="Cluster" value={cluster?.cluster} options={clusterNames} onChange={setChosen} />
          </label>
        ) : null}
      </PageHeader>
      <main id="content">
        <Headline glance={overviewPoll} cluster={cluster} published={published} now={now} />
        <div class="grid">
          <RoundPanel progress={progress} newest={latestRound} cluster={cluster} now={now} />
          <History rounds={rounds} now={now} />
          {path && published && signal.data ? (
            <EstimatesPanel
              path={path}
              latest={published.round}
              defaultMeasure={hasQuality(signal.data) ? 'quality_score' : 'success_rate'}
            />
          ) : null}
          <Aggregate signal={signal} isEmpty={rounds.data !== undefined && !published} />
          <TrendsPanel path={path} latest={published?.round} />
          <BudgetPanel budget={budget} isPlanned={cluster?.planned ?? false} />
          <RoutersPanel routers={routers} suspicion={suspicion} enrolments={enrolments} now={now} />
          <CommitteePanel overview={overview} now={now} />
        </div>
      </main>
    </>
  );
}

/** Shows the committee members, who decrypt the sums, and whether each is online. */
const CommitteePanel = ({ overview, now }: { overview: Overview | undefined; now: number }) => {
  const epoch = overview?.epoch;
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
              {epoch.members.filter(({ answers }) => answers).length} of {epoch.members.length}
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
    noteOf={({ advice }) => advice?.detail}
    columns={[
      { title: 'Round', kind: 'number', cell: ({ round }) => round },
      {
        title: 'Outcome',
        cell: (round) => {
          const { tone, word } = describeOutcome(round);
          return <Status tone={tone}>{word}</Status>;
        },
      },
      {
        title: 'Routers',
        kind: 'number',
        cell: ({ result, contributions }) => result?.participants ?? contributions,
      },
      { title: 'Epsilon', kind: 'number', cell: formatEpsilon },
      { title: 'Ended', kind: 'number', cell: ({ finished_at: at }) => (at ? formatRelativeTime(at, now) : '') },
    ]}
  />
);

/** Shows the remaining privacy budget, its history and how long it is projected to last. */
const BudgetPanel = ({ budget, isPlanned }: { budget: Polled<ClusterBudget>; isPlanned: boolean }) => (
  <Panel id="budget" title="Privacy budget">
    {isPlanned ? (
      <Loaded from={budget}>{(known) => <Budget budget={known} />}</Loaded>
    ) : (
      <Empty title="No rounds are configured for this cluster">
        The ledger is kept by the coordinator that starts the cluster's rounds.
      </Empty>
    )}
  </Panel>
);

function Budget({ budget }: { budget: ClusterBudget }) {
  const { rho, epsilon, window_days: days, next_round_rho: next, outlook } = budget;
  const left = rho.budget > 0 ? rho.remaining / rho.budget : 0;
  const isExact = typeof budget.without_noise === 'number';
  return (
    <>
      <p class="fact">
        {isExact ? <strong>Exact values were published.</strong> : <strong>{formatPercent(left)}</strong>}
        {isExact ? '' : ' remaining.'} {forecast(budget)}
      </p>
      {outlook && rho.spent > 0 ? <BurnDown outlook={outlook} /> : null}
      <dl class="facts">
        <Fact name={days === null ? 'Spent in total' : `Spent in the last ${days} days`}>
          {isExact ? 'unbounded' : `epsilon ${formatNumber(epsilon.spent)} of ${formatNumber(epsilon.budget)}`}
        </Fact>
        <Fact name="Rounds charged">{budget.rounds}</Fact>
        <Fact name="Next round">
          {next === null ? '–' : `${formatNumber((100 * next) / rho.budget)}% of the budget`}
        </Fact>
      </dl>
      <p class="note">
        {budget.protected}
        {isExact ? '' : ' Percentages are based on rho because, unlike epsilon, it adds up across rounds.'}
      </p>
    </>
  );
}

function forecast(budget: ClusterBudget): string {
  const { rho, refusal, outlook, window_days: days } = budget;
  if (refusal)
    return refusal.available_at === null
      ? 'No round can start.'
      : `The next round can start on ${formatDate(refusal.available_at)}, when earlier spending leaves the window.`;
  if (budget.next_round_rho === null) return 'Rounds without noise have no finite privacy cost.';
  if (!outlook) return 'The limit applies to each request separately, so rounds can continue.';
  if (rho.spent === 0) return 'No budget has been spent yet.';
  if (outlook.ahead.length < 2) return 'There is not enough data to project how long the budget will last.';
  if (outlook.runs_out !== null) return `The budget is projected to last until ${formatDate(outlook.runs_out)}.`;
  return days === null
    ? 'The budget is projected to last for more than a year.'
    : 'The budget is not projected to run out, because earlier rounds leave the window in time.';
}

const DAY_MS = 86_400_000;

function BurnDown({ outlook: { past, ahead } }: { outlook: BudgetOutlook }) {
  const days = [...past, ...ahead.slice(1)].map(({ day }) => Date.parse(day) / DAY_MS);
  const gap = (length: number): null[] => Array.from({ length }, () => null);
  const shares = (of: BudgetOutlook['past']): number[] => of.map(({ left }) => left);
  return (
    <Chart
      label="Remaining budget at the end of each day, with the projection as a dashed line"
      positions={days}
      lines={[
        { colour: 1, values: [...shares(past), ...gap(ahead.length - 1)] },
        { colour: 1, isDashed: true, values: [...gap(past.length - 1), ...shares(ahead)] },
      ]}
      from={0}
      to={1}
      max={1}
      xText={(day) => formatDate(new Date(day * DAY_MS).toISOString().slice(0, 10), 'short')}
      yText={formatPercent}
    />
  );
}

interface HeadlineProps {
  readonly glance: Polled<Overview>;
  readonly cluster: Overview['clusters'][number] | undefined;
  /** The round whose result is being served. */
  readonly published: ListedRound | undefined;
  readonly now: number;
}

/** Hide the next round's start time if it is closer than this. An overdue round is blocked by something else. */
const SOON_MS = 2000;

const summaries = {
  good: 'The fleet is healthy',
  due: 'The fleet is running but needs attention',
  bad: 'Rounds cannot run',
};

function Headline({ glance: { data, problem }, cluster, published, now }: HeadlineProps) {
  if (!data) return <p class="loading">{problem ? 'The coordinator is not responding. Retrying …' : 'Loading …'}</p>;
  return (
    <Verdict words={summaries} due={listDueItems(data)} isAway={problem !== undefined}>
      {published?.finished_at && published.result
        ? `Round ${published.round} was published ${formatRelativeTime(published.finished_at, now)}, ` +
          `with ${published.result.participants} routers.`
        : 'No round has been published yet.'}
      {cluster?.next && Date.parse(cluster.next) - now > SOON_MS
        ? ` The next round starts ${formatRelativeTime(cluster.next, now)}.`
        : ''}
    </Verdict>
  );
}

/** Lists the required actions, labelled by cluster if there is more than one cluster. */
const listDueItems = ({ due, clusters }: Overview): DueItem[] =>
  due.map(({ cluster, ...item }) => {
    const about = clusters.length > 1 ? clusters.find((entry) => entry.cluster === cluster) : undefined;
    return about ? { ...item, of: getClusterName(about) } : item;
  });

/** Returns a cluster's display name, or its abbreviated hash if it has none. */
const getClusterName = ({ name, cluster }: Overview['clusters'][number]): string => name ?? truncateId(cluster);
