/** Measures the traffic and the wakeups of real nodes between rounds, in a recommended fleet of 300. Linux only. */
import { readdirSync, readFileSync } from 'node:fs';
import { connect, createServer, type Server } from 'node:net';
import { CoordinatorClient, pause } from '@secagg/client';
import { clusterTerms } from '@secagg/protocol';
import { signRead } from '@secagg/protocol/internal';
import { createRecommendedTerms, RECOMMENDED_FLEET_TERMS } from '@secagg/sandbox/recommended';
import { DAY_MS } from '@secagg/schema/internal';
import { listen } from '@secagg/test-support/ports';
import { type Bench } from './bench';
import { type Benchmark } from './benchmark';
import { BenchFleet, UNLIMITED_BUDGET } from './services';

const ROUTERS = 300;
const COMMITTEE = { size: 4, threshold: 2 };
/** The running nodes are the committee, a candidate without a seat, and a node that is not a candidate. */
const CANDIDATES = COMMITTEE.size + 1;
const PAIRS = { models: ['large', 'medium', 'small'], tasks: ['chat', 'code', 'writing'] };
const SETTLE_MS = 8000;
/** The slowest frequent polls repeat about once a minute. */
const WINDOW_MS = 60_000;
/** Starts a node at the interval with which it polls the roster after its first ten minutes. */
const STEADY_STATE = { retryMaxMs: 60_000 };

interface Costs {
  readonly downloadMb: number;
  readonly uploadMb: number;
  readonly wakeups: number;
}

/** A TCP proxy that counts one node's bytes, including HTTP headers. */
class Meter {
  downloaded = 0;
  uploaded = 0;
  readonly server: Server;

  constructor(port: number) {
    this.server = createServer((node) => {
      const coordinator = connect(port, '127.0.0.1');
      node.on('data', (chunk) => (this.uploaded += chunk.length)).on('error', () => coordinator.destroy());
      coordinator.on('data', (chunk) => (this.downloaded += chunk.length)).on('error', () => node.destroy());
      node.pipe(coordinator).pipe(node);
    });
  }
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

class IdleFleet extends BenchFleet {
  private readonly meters = new Map<string, Meter>();

  protected async startProcesses(): Promise<void> {
    const ids = Array.from(
      { length: ROUTERS },
      (_, i) => this.enrol(`router-${i}`, i < CANDIDATES ? ['committee', 'router'] : ['router']).id,
    );
    const candidates = ids.slice(0, CANDIDATES);
    // `secagg join` gives every node a store key, and a node with that key polls the roster for its promotion.
    for (const id of ids) this.writeStoreKey(id);
    this.signDocuments({
      ...RECOMMENDED_FLEET_TERMS,
      freshness: { max_age_ms: 7 * DAY_MS, grace_ms: DAY_MS },
      clusters: [
        clusterTerms(this.cluster, {
          ...createRecommendedTerms(PAIRS, DAY_MS),
          ...UNLIMITED_BUDGET,
          min_participants_per_group: 3,
        }),
      ],
      committee: { candidates, ...COMMITTEE },
    });
    this.writeDocuments();
    const plan = { cluster: this.cluster, ...PAIRS, minParticipantsPerGroup: 3, privacy: { epsilon: 0.5 } };
    const coordinator = await this.startCoordinator({ clusters: [plan] });
    const reader = { authorityKey: this.authority.publicKey, secretKeys: [this.authority.secretKey] };
    await this.api.close();
    this.api = new CoordinatorClient({ url: await coordinator.url, signRead: (...read) => signRead(reader, ...read) });
    await this.renewStatement();
    const port = await coordinator.port;
    await Promise.all(
      ids.slice(0, CANDIDATES + 1).map(async (id) => {
        const meter = new Meter(port);
        this.meters.set(id, meter);
        await this.startNode(id, { coordinatorUrl: await listen(meter.server), ...STEADY_STATE });
      }),
    );
  }

  override async stop(): Promise<void> {
    await super.stop();
    for (const { server } of this.meters.values()) server.close();
  }

  /** Returns each node's megabytes per day and wakeups per second. Throws if a node is not ready afterwards. */
  async measure(): Promise<Costs[]> {
    await pause(SETTLE_MS);
    await this.renewStatement();
    return Promise.all([...this.meters].map(([id, meter]) => this.measureNode(id, meter)));
  }

  private renewStatement(): Promise<void> {
    return this.api.putFreshness(this.statement(this.documents, 7 * DAY_MS));
  }

  private async measureNode(id: string, meter: Meter): Promise<Costs> {
    const { pid } = this.launcher.get(id);
    const { downloaded, uploaded } = meter;
    const wakeups = countWakeups(pid);
    await pause(WINDOW_MS);
    const toDailyMb = (bytes: number): number => (bytes * DAY_MS) / WINDOW_MS / 1e6;
    const costs = {
      downloadMb: toDailyMb(meter.downloaded - downloaded),
      uploadMb: toDailyMb(meter.uploaded - uploaded),
      wakeups: (1000 * (countWakeups(pid) - wakeups)) / WINDOW_MS,
    };
    await this.router(id).ready();
    return costs;
  }
}

const findMaximum = (nodes: readonly Costs[], cost: keyof Costs): number =>
  Math.max(...nodes.map((node) => node[cost]));

async function runFleet({ scripts, note }: Bench): Promise<Costs[]> {
  const nodes = await new IdleFleet(scripts).use((fleet) => fleet.measure());
  note('idle_candidate_daily_download_n300_mb', findMaximum(nodes.slice(0, CANDIDATES), 'downloadMb'));
  note('idle_daily_upload_n300_mb', findMaximum(nodes, 'uploadMb'));
  return nodes;
}

let sharedRun: Promise<Costs[]> | undefined;

const measureMaximum =
  (cost: keyof Costs): Benchmark['measure'] =>
  async (bench) =>
    findMaximum(await (sharedRun ??= runFleet(bench)), cost);

export const idleBenchmarks: readonly Benchmark[] = [
  { name: 'idle_daily_download_n300_mb', target: 5, stretch: 2, measure: measureMaximum('downloadMb') },
  { name: 'idle_wakeups_per_s', target: 15, stretch: 5, measure: measureMaximum('wakeups') },
];
