/** Runs a coordinator and committee members as separate processes, and drives rounds through their HTTP API. */
import { once } from 'node:events';
import { type OpenRound, roundConfigMessage } from '@secagg/schema';
import { type ServiceProcess } from '@secagg/sandbox/processes';
import { WebSocket } from 'undici';
import { type Scripts, Services } from '../services';
import { prepareContributions, type Prepared } from './contributions';
import { type BenchFleet } from './fleet';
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

export class HttpCluster extends Services<BenchFleet> {
  readonly coordinator: ServiceProcess;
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
    fleet: BenchFleet,
    scripts: Scripts,
    private readonly inspected = false,
    private readonly databaseUrl?: string,
  ) {
    super(fleet, scripts);
    this.coordinator = this.startCoordinator('coordinator');
  }

  /** Starts a coordinator. Call it again to add a replica on the same database. */
  startCoordinator(name: string): ServiceProcess {
    const { fleet, databaseUrl } = this;
    const settings = {
      id: 'coordinator',
      ...(databaseUrl === undefined ? {} : { databaseUrl, dataDir: undefined }),
      identityKeyFile: fleet.keyFile('coordinator'),
      clusters: [
        {
          cluster: fleet.cluster,
          keys,
          fields: { cost: true },
          maxRequestsPerRouter: 1000,
          minParticipantsPerGroup: 2,
          maxParticipants: fleet.routers.length,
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
    return this.start(name, this.scripts.coordinator, fleet.configureCoordinator(settings, name), {
      nodeOptions: this.inspected ? ['--inspect=127.0.0.1:0'] : [],
      onLine: (line) => {
        this.inspector ??= /Debugger listening on (ws:\S+)/.exec(line)?.[1];
      },
    });
  }

  async begin(): Promise<void> {
    this.members = await this.startNodes(this.fleet.members.map(({ id }) => id));
  }

  /** Announces a round that closes after `n` contributions, even if other rounds are open. */
  announce(n: number): Promise<OpenRound> {
    const { fleet } = this;
    const overrides = { max_participants: n, min_participants_per_group: Math.floor(n / 2) };
    const request = { action: 'start-round' as const, cluster: fleet.cluster, force: true as const, overrides };
    return this.api.startRound(fleet.cluster, fleet.request(fleet.operator, request));
  }

  /** Announces a round and builds the contributions of the first `count` routers. */
  async prepare(n: number, count = n): Promise<Prepared & { readonly round: number }> {
    const open = await this.announce(n);
    const { round } = roundConfigMessage.decode(open.announcement.body);
    return { round, ...prepareContributions(this.fleet.view, open, this.fleet.routers.slice(0, count)) };
  }

  /**
   * Runs a complete round with the first `n` routers. Throws if the published sum differs from their vectors plus
   * noise.
   */
  async run(n: number, options: RoundOptions = {}): Promise<HttpRound> {
    const { through = [this.coordinator], idle = [], cpuSeconds = () => [] } = options;
    const { round, ...prepared } = await this.prepare(n);
    const path = `/v1/clusters/${this.fleet.cluster}/rounds/${round}/contributions`;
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
