/** The processes of a benchmark's fleet, and the steps that every benchmark takes through the coordinator's API. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CoordinatorClient } from '@secagg/client';
import { type AuditedRound, auditTranscript } from '@secagg/protocol';
import { type TrialFleetDirectory } from '@secagg/sandbox/fleet';
import { Launcher } from '@secagg/sandbox/launcher';
import { type ServiceProcess } from '@secagg/sandbox/processes';
import { eventually } from '@secagg/sandbox/wait';
import { getProfilingOptions } from './profile';

export interface Scripts {
  readonly coordinator: string;
  readonly routerNode: string;
  /** The directory to which the processes write CPU profiles. */
  readonly profiles?: string | undefined;
}

/** Records a metric that has no target. */
export type RecordMetric = (name: string, value: number) => void;

/** Benchmarks add noise but must not be limited by a privacy budget. */
export const UNLIMITED_BUDGET = {
  max_round_rho_units: Number.MAX_SAFE_INTEGER,
  budget_rho_units: Number.MAX_SAFE_INTEGER,
} as const;

/** The timeout is long because every party first verifies thousands of certificates. */
const EPOCH_TIMEOUT_MS = 180_000;

export abstract class Services<Fleet extends TrialFleetDirectory> {
  abstract readonly coordinator: ServiceProcess;
  private readonly launcher = new Launcher();
  private client: CoordinatorClient | undefined;

  constructor(
    readonly fleet: Fleet,
    protected readonly scripts: Scripts,
  ) {}

  /** Starts the nodes and waits until the first epoch is active. */
  abstract begin(): Promise<void>;

  get api(): CoordinatorClient {
    if (!this.client) throw new Error('the cluster has not been started; call begin() first');
    return this.client;
  }

  async startRouter(id: string, settings: object = {}): Promise<ServiceProcess> {
    const config = this.fleet.configureRouter(id, await this.coordinator.url, settings);
    return this.start(id, this.scripts.routerNode, config);
  }

  async untilPublished(round: number): Promise<void> {
    for (;;) {
      const phase = (await this.api.roundStatus(this.fleet.cluster, round, { waitMs: 25_000 }))?.phase;
      if (phase === 'published') return;
      if (phase === 'aborted' || phase === 'undecided')
        throw new Error(`expected round ${round} to be published, got ${phase}`);
    }
  }

  async audit(round: number): Promise<AuditedRound> {
    return auditTranscript(this.fleet.authority.publicKey, await this.api.transcript(this.fleet.cluster, round));
  }

  async stop(): Promise<void> {
    await this.client?.close();
    // Node.js writes a CPU profile only on a clean exit.
    await (this.scripts.profiles ? this.launcher.stopAll() : this.launcher.killAll());
  }

  /** Starts nodes that include the committee, and returns them once the first epoch is active. */
  protected async startNodes(ids: readonly string[], settings: object = {}): Promise<ServiceProcess[]> {
    this.client = new CoordinatorClient({ url: await this.coordinator.url, connections: 32 });
    const nodes = await Promise.all(ids.map((id) => this.startRouter(id, settings)));
    await Promise.all(nodes.map((node) => node.url));
    await eventually('an epoch', async () => (await this.api.currentEpoch()) !== undefined, EPOCH_TIMEOUT_MS);
    return nodes;
  }

  protected start(
    name: string,
    script: string,
    config: string,
    { nodeOptions = [], onLine }: { nodeOptions?: readonly string[]; onLine?: (line: string) => void } = {},
  ): ServiceProcess {
    return this.launcher.start(name, script, config, {
      nodeOptions: [...getProfilingOptions(this.scripts.profiles, name), ...nodeOptions],
      onLine,
    });
  }
}

/** Starts a cluster in a temporary directory, and removes both after `use` has finished. */
export async function withCluster<Cluster extends Services<TrialFleetDirectory>, T>(
  create: (directory: string) => Cluster,
  use: (cluster: Cluster) => Promise<T>,
): Promise<T> {
  const directory = mkdtempSync(join(tmpdir(), 'secagg-bench-'));
  let cluster: Cluster | undefined;
  try {
    cluster = create(directory);
    await cluster.begin();
    return await use(cluster);
  } finally {
    await cluster?.stop();
    rmSync(directory, { recursive: true, force: true });
  }
}
