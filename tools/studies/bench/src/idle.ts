/** Measures the traffic and the wakeups of real nodes between rounds, in a recommended fleet of 300. Linux only. */
import { readdirSync, readFileSync } from 'node:fs';
import { pause } from '@secagg/coordinator-api/http/backoff';
import { createRecommendedTerms, RECOMMENDED_FLEET_TERMS } from '@secagg/fixtures/recommended';
import { type PartyId } from '@secagg/schema';
import { DAY_MS, MINUTE_MS } from '@secagg/schema/internal/time-units';
import { listen } from '@secagg/test-support/ports';
import { type Bench } from './bench';
import { type Benchmark, shareRun } from './benchmark';
import { CountingProxy } from './counting-proxy';
import { BenchFleet, listIds, NODE_STARTUP_MS } from './fleet';

const ROUTERS = 300;
const COMMITTEE = { size: 4, threshold: 2 };
/** The running nodes are the committee, a candidate without a seat, and a node that is not a candidate. */
const CANDIDATES = COMMITTEE.size + 1;
const PAIRS = { models: ['large', 'medium', 'small'], tasks: ['chat', 'code', 'writing'] };
/** The slowest frequent polls repeat about once a minute. */
const WINDOW_MS = MINUTE_MS;
/** Starts a node at the interval with which it polls the roster after its first ten minutes. */
const STEADY_STATE = { retryMaxMs: 60_000 };

interface Costs {
  readonly downloadMb: number;
  readonly uploadMb: number;
  readonly wakeups: number;
}

/** Returns how often the threads of a process have gone to sleep. */
function countWakeups(pid: number): number {
  let total = 0;
  for (const thread of readdirSync(`/proc/${pid}/task`)) {
    const status = readFileSync(`/proc/${pid}/task/${thread}/status`, 'utf8');
    total += Number(/^voluntary_ctxt_switches:\s*(\d+)/m.exec(status)?.[1]);
  }
  if (!total) throw new Error('this system does not count context switches');
  return total;
}

async function startIdleCoordinator(fleet: BenchFleet, ids: readonly PartyId[]): Promise<void> {
  const candidates = ids.slice(0, CANDIDATES);
  // A node with a store key polls the roster for its promotion.
  for (const id of ids) fleet.enrolNode(id, candidates.includes(id) ? ['committee', 'router'] : ['router']);
  fleet.writePolicy(
    { ...createRecommendedTerms(PAIRS, DAY_MS), min_participants_per_group: 3 },
    {
      ...RECOMMENDED_FLEET_TERMS,
      freshness: { max_age_ms: 7 * DAY_MS, grace_ms: DAY_MS },
      committee: { candidates, ...COMMITTEE },
    },
  );
  const plan = { cluster: fleet.cluster, ...PAIRS, minParticipantsPerGroup: 3, privacy: { epsilon: 0.5 } };
  await fleet.startCoordinator({ clusters: [plan] });
  await fleet.signReadsAs(fleet.operator);
  await renewStatement(fleet);
}

const renewStatement = (fleet: BenchFleet): Promise<void> =>
  fleet.api.putFreshness(fleet.statement(fleet.documents, 7 * DAY_MS));

/** Returns each node's megabytes per day and wakeups per second. Throws if a node is not ready afterwards. */
async function measureIdleFleet(fleet: BenchFleet): Promise<Costs[]> {
  const ids = listIds('router', ROUTERS);
  await startIdleCoordinator(fleet, ids);
  const port = await fleet.coordinator.port;
  const nodes = ids.slice(0, CANDIDATES + 1).map((id) => ({ id, proxy: new CountingProxy(port) }));
  try {
    await Promise.all(
      nodes.map(async ({ id, proxy }) =>
        fleet.startNode(id, { coordinatorUrl: await listen(proxy.server), ...STEADY_STATE }),
      ),
    );
    await fleet.waitForEpoch();
    await pause(NODE_STARTUP_MS);
    await renewStatement(fleet);
    return await Promise.all(nodes.map(({ id, proxy }) => measureNode(fleet, id, proxy)));
  } finally {
    for (const { proxy } of nodes) proxy.server.close();
  }
}

async function measureNode(fleet: BenchFleet, id: string, proxy: CountingProxy): Promise<Costs> {
  const { pid } = fleet.launcher.get(id);
  proxy.startWindow();
  const wakeups = countWakeups(pid);
  await pause(WINDOW_MS);
  const costs = {
    downloadMb: proxy.estimateDailyBytes('downloaded', WINDOW_MS) / 1e6,
    uploadMb: proxy.estimateDailyBytes('uploaded', WINDOW_MS) / 1e6,
    wakeups: (1000 * (countWakeups(pid) - wakeups)) / WINDOW_MS,
  };
  await fleet.router(id).ready();
  return costs;
}

const findMaximum = (nodes: readonly Costs[], cost: keyof Costs): number =>
  Math.max(...nodes.map((node) => node[cost]));

async function runFleet({ scripts, note }: Bench): Promise<Costs[]> {
  const nodes = await new BenchFleet(scripts).use(measureIdleFleet);
  note('idle_candidate_daily_download_n300_mb', findMaximum(nodes.slice(0, CANDIDATES), 'downloadMb'));
  note('idle_daily_upload_n300_mb', findMaximum(nodes, 'uploadMb'));
  return nodes;
}

const sharedRun = shareRun(runFleet);

const measureMaximum =
  (cost: keyof Costs): Benchmark['measure'] =>
  async (bench) =>
    findMaximum(await sharedRun(bench), cost);

export const idleBenchmarks: readonly Benchmark[] = [
  { name: 'idle_daily_download_n300_mb', target: 5, stretch: 2, measure: measureMaximum('downloadMb') },
  { name: 'idle_wakeups_per_s', target: 15, stretch: 5, measure: measureMaximum('wakeups') },
];
