/** Runs a coordinator and committee members as separate processes, and drives rounds through their HTTP API. */
import { once } from 'node:events';
import { clusterTerms, type Identity } from '@secagg/protocol';
import { type ProcessSpec, type ServiceProcess } from '@secagg/sandbox/processes';
import { WebSocket } from 'undici';
import { BenchFleet, type Scripts, UNLIMITED_BUDGET } from '../services';
import { prepareContributions, type Prepared } from './contributions';
import { Sender } from './sender';

export interface RoundOptions {
  /** The coordinators that receive the contributions. Defaults to the first coordinator. */
  readonly through?: readonly ServiceProcess[];
  /** Processes that are suspended while contributions are timed. */
  readonly idle?: readonly ServiceProcess[];
  /** Returns the CPU time of each monitored party, in seconds. */
  readonly cpuSeconds?: () => readonly number[];
}

export interface HttpRound {
  /** Acknowledged contributions per second, after warm-up. */
  readonly ingestPerSecond: number;
  /** CPU time per contribution for each party, in the order of `cpuSeconds`. */
  readonly cpuMs: readonly number[];
  /** The size of one contribution. */
  readonly bytes: number;
  /** Time from sending the last contribution, which closes the round, until the result is seen to be published. */
  readonly closeToResultSeconds: number;
  /**
   * The coordinator's memory before the round closes or after publication, whichever is larger. Requires `inspected`.
   */
  readonly neededMemoryMb: number;
}

/** The same catalogue size that the simulator uses for d = 1024: 205 model–task pairs with 5 fields each. */
export const keys = Array.from({ length: 205 }, (_, i) => `model:task-${String(i).padStart(3, '0')}`);
/** Rounds close as soon as they are full, so only a failed round reaches this deadline. */
const DURATION_MS = 600_000;
const COMMITTEE = { size: 7, threshold: 3 } as const;

export class HttpCluster extends BenchFleet {
  /** This process simulates the routers. The first has a key file, so it can also run as a real node. */
  readonly routers: readonly Identity[];
  members: readonly ServiceProcess[] = [];
  /** Coordinators that have been warmed up. */
  private readonly warm = new Set<ServiceProcess>();
  /** The URL of the coordinator's inspector. */
  private inspector: string | undefined;

  /**
   * @param inspected whether to enable the inspector, which is needed to measure the coordinator's memory
   * @param databaseUrl a PostgreSQL database that several coordinators can share; defaults to a local file
   */
  constructor(
    routers: number,
    scripts: Scripts,
    private readonly inspected = false,
    private readonly databaseUrl?: string,
  ) {
    super(scripts);
    const [first, ...others] = Array.from({ length: routers }, (_, i) => `router-${i}`);
    this.routers = [this.enrol(first, ['router']), ...others.map((id) => this.certify(id, ['router']))];
  }

  protected async startProcesses(): Promise<void> {
    // Committee members are dedicated parties that do not contribute.
    const candidates = Array.from({ length: COMMITTEE.size }, (_, i) => this.enrol(`member-${i}`, ['committee']).id);
    for (const id of candidates) this.writeStoreKey(id);
    const members = this.routers.map(({ id }) => id).sort();
    const terms = clusterTerms(this.cluster, { members, min_participants_per_group: 2, ...UNLIMITED_BUDGET });
    this.signDocuments({ clusters: [terms], committee: { candidates, ...COMMITTEE } });
    this.writeDocuments();
    await this.startReplica('coordinator');
    this.members = await Promise.all(candidates.map((id) => this.startNode(id)));
  }

  /** Starts a coordinator. Call it again to add a replica on the same database. */
  startReplica(name: string): Promise<ServiceProcess> {
    const { databaseUrl } = this;
    const settings = {
      id: 'coordinator',
      ...(databaseUrl === undefined ? {} : { databaseUrl, dataDir: undefined }),
      identityKeyFile: this.keyFile('coordinator'),
      clusters: [
        {
          cluster: this.cluster,
          keys,
          fields: { cost: true },
          maxRequestsPerRouter: 1000,
          minParticipantsPerGroup: 2,
          maxParticipants: this.routers.length,
          privacy: { unit: 'request', rho: 0.1 },
          sendDelayMs: 0,
          durationMs: DURATION_MS,
        },
      ],
      // Use long timeouts, so that a slow member on a busy machine is not considered absent.
      timings: {
        reportGraceMs: 60_000,
        answerGraceMs: 60_000,
        proposalTimeoutMs: 120_000,
        undecidedTimeoutMs: 300_000,
      },
    };
    return this.startCoordinator(settings, name);
  }

  protected override getProcessOptions(name: string): Partial<ProcessSpec> {
    const { nodeOptions = [] } = super.getProcessOptions(name);
    if (!this.inspected || name !== 'coordinator') return { nodeOptions };
    return {
      nodeOptions: [...nodeOptions, '--inspect=127.0.0.1:0'],
      onLine: (line) => (this.inspector ??= /Debugger listening on (ws:\S+)/.exec(line)?.[1]),
    };
  }

  /** Runs the first router as a real node, which accepts observations and serves rankings. */
  async startRouter(settings: object = {}) {
    const service = await this.startNode(this.routers[0].id, { minHonestPerGroup: 1, ...settings });
    return { service, client: this.router(service.name), url: await service.url };
  }

  /** Announces a round that closes after `n` contributions, even if other rounds are open. */
  announce(n: number): ReturnType<BenchFleet['startRound']> {
    const overrides = { max_participants: n, min_participants_per_group: Math.floor(n / 2) };
    return this.startRound({ force: true, overrides });
  }

  /** Announces a round and builds the contributions of the first `count` routers. */
  async prepare(n: number, count = n): Promise<Prepared & { readonly round: number }> {
    const open = await this.announce(n);
    return { round: open.round, ...prepareContributions(this.view, open, this.routers.slice(0, count)) };
  }

  /**
   * Runs a complete round with the first `n` routers. Throws if the published sum differs from their vectors plus
   * noise.
   */
  async run(n: number, options: RoundOptions = {}): Promise<HttpRound> {
    const { through = [this.coordinator], idle = [], cpuSeconds = () => [] } = options;
    const { round, ...prepared } = await this.prepare(n);
    const path = `/v1/clusters/${this.cluster}/rounds/${round}/contributions`;
    const sender = await Sender.to(await Promise.all(through.map(({ url }) => url)), path);
    try {
      // The last contribution closes the round, so it is sent after the timed section.
      const open = prepared.bodies.slice(0, -1);
      const timed = through.every((service) => this.warm.has(service)) ? open : await sender.warmUp(open);
      for (const service of through) this.warm.add(service);
      for (const service of idle) service.signal('SIGSTOP');
      const before = cpuSeconds();
      const startedMs = performance.now();
      await sender.post(timed);
      const seconds = (performance.now() - startedMs) / 1000;
      const after = cpuSeconds();
      for (const service of idle) service.signal('SIGCONT');
      const neededMb = this.inspected ? await this.neededMemoryMb() : 0;
      const closingMs = performance.now();
      await sender.post(prepared.bodies.slice(-1));
      await this.untilPublished(round);
      const closeToResultSeconds = (performance.now() - closingMs) / 1000;
      await this.check(round, prepared, n);
      return {
        ingestPerSecond: timed.length / seconds,
        cpuMs: after.map((spent, i) => (1000 * (spent - before[i])) / timed.length),
        bytes: prepared.bodies[0].length,
        closeToResultSeconds,
        neededMemoryMb: this.inspected ? Math.max(neededMb, await this.neededMemoryMb()) : 0,
      };
    } finally {
      sender.close();
    }
  }

  /**
   * Suspends or resumes the committee. Members verify contributions while a round is open, which in a real fleet
   * happens on other machines.
   */
  signalMembers(signal: 'SIGSTOP' | 'SIGCONT'): void {
    for (const member of this.members) member.signal(signal);
  }

  /** Returns the coordinator's current or peak resident set size, in MB. */
  memoryMb(field: 'VmRSS' | 'VmHWM'): number {
    const found = this.coordinator.memoryMb(field);
    if (found === undefined) throw new Error('cannot measure process memory on this system');
    return found;
  }

  /** Returns the coordinator's resident set size after garbage collection, in MB. Requires `inspected`. */
  async neededMemoryMb(): Promise<number> {
    if (this.inspector === undefined)
      throw new Error('cannot collect garbage because the coordinator was started without --inspect');
    await collectGarbage(this.inspector);
    return this.memoryMb('VmRSS');
  }

  /** Throws unless the round published the sum of the contributions that were sent. */
  async check(round: number, { sum }: Pick<Prepared, 'sum'>, n: number): Promise<void> {
    const audited = await this.audit(round);
    if (audited.kind !== 'opened' || audited.sums.length !== 1 || audited.sums[0].size !== n)
      throw new Error(`expected the round to open a single sum of ${n} contributions`);
    const { values } = audited.sums[0];
    if (sum.some((value, i) => value !== values[i]))
      throw new Error('the published sum is not the sum of the vectors and noise that were sent');
  }
}

/**
 * Forces garbage collection in a Node.js process through its inspector, so that only live memory remains.
 * @param url the inspector URL that the process printed at startup
 */
async function collectGarbage(url: string): Promise<void> {
  const socket = new WebSocket(url);
  try {
    await once(socket, 'open');
    // Collect twice, because objects held by finalisers are freed only in the second pass.
    for (const id of [1, 2]) {
      socket.send(JSON.stringify({ id, method: 'HeapProfiler.collectGarbage' }));
      const [{ data }] = (await once(socket, 'message')) as [{ data: string }];
      if (!('result' in JSON.parse(data))) throw new Error(`failed to collect garbage: ${data}`);
    }
  } finally {
    socket.close();
  }
}
