/** The fleet of every benchmark that runs real services. Each benchmark signs its own policy and starts its parties. */
import { CoordinatorClient } from '@secagg/client';
import { type ProcessSpec, type ServiceProcess } from '@secagg/fixtures/processes';
import { createReadSigner } from '@secagg/fixtures/signed-reads';
import { STANDALONE_ID } from '@secagg/host/identity-file';
import { type AuditedRound, auditTranscript } from '@secagg/protocol';
import { clusterTerms } from '@secagg/protocol/internal/core/fleet/authority';
import { type Identity } from '@secagg/protocol/internal/core/wire/documents';
import { cleanUpOnExit } from '@secagg/fixtures/launcher';
import { INITIAL_MAX_COST_RATIO } from '@secagg/routing/internal/cost/ceiling';
import { ProcessFleet, type Scripts as FleetScripts } from '@secagg/sandbox/process-fleet';
import { type PartyId } from '@secagg/schema';
import { type Role } from '@secagg/schema/internal/messages/fleet';
import { writeMonitorToken } from '@secagg/test-support/monitor-token';
import { getProfilingOptions } from './profile';

export interface Scripts extends FleetScripts {
  /** The directory to which the processes write CPU profiles. */
  readonly profiles?: string | undefined;
  /** A built checkout whose node replaces that of the last release in comparisons. */
  readonly against?: string | undefined;
}

export interface FleetOptions {
  /** The number of routers that this process simulates. */
  readonly routers?: number;
  /** A PostgreSQL database for the coordinators. By default, the coordinator uses SQLite. */
  readonly databaseUrl?: string | undefined;
}

type ClusterTerms = Omit<Parameters<typeof clusterTerms>[1], keyof typeof UNLIMITED_BUDGET>;
type FleetTerms = Omit<Parameters<ProcessFleet['signDocuments']>[0], 'clusters'>;

/** Benchmarks add noise but must not be limited by a privacy budget. */
const UNLIMITED_BUDGET = {
  max_round_rho_units: Number.MAX_SAFE_INTEGER,
  budget_rho_units: Number.MAX_SAFE_INTEGER,
} as const;

/** With these timings, the coordinator does not consider a slow member on a busy machine to be absent. */
export const PATIENT_TIMINGS = {
  reportGraceMs: 60_000,
  answerGraceMs: 60_000,
  proposalTimeoutMs: 120_000,
  undecidedTimeoutMs: 300_000,
} as const;

/** A node forces garbage collections during its first half minute, which do not belong to its steady cost. */
export const NODE_STARTUP_MS = 35_000;

/** The routing settings that `secagg start` and `secagg join` write. */
export const NEW_NODE_ROUTING = { fleetAdvice: 'verify', maxCostRatio: INITIAL_MAX_COST_RATIO } as const;

export class BenchFleet extends ProcessFleet {
  readonly operator = this.certify('operator', ['operator']);
  /** The routers that this process simulates. The first has a key file, so it can also run as a real node. */
  readonly routers: readonly Identity[];
  /** The processes that {@link startNodes} started. */
  nodes: readonly ServiceProcess[] = [];
  /** Replaces the options with which the named process starts. The default options only enable profiling. */
  readonly processOptions = new Map<string, Partial<ProcessSpec>>();
  private readonly profiles: string | undefined;
  private readonly databaseUrl: string | undefined;

  constructor(scripts: Scripts, { routers = 0, databaseUrl }: FleetOptions = {}) {
    super('bench', scripts);
    this.profiles = scripts.profiles;
    this.databaseUrl = databaseUrl;
    this.enrol('coordinator', ['coordinator']);
    this.routers = listIds('router', routers).map((id, i) =>
      i === 0 ? this.enrol(id, ['router']) : this.certify(id, ['router']),
    );
  }

  /** Runs a measurement. Afterwards, no process or file of the fleet remains. */
  async use<T>(measure: (fleet: BenchFleet) => Promise<T>): Promise<T> {
    const removeHandlers = cleanUpOnExit(() => {
      this.launcher.signalAll('SIGKILL');
      this.removeFiles();
    });
    try {
      return await measure(this);
    } finally {
      // Node.js writes a CPU profile only on a clean exit.
      if (this.profiles) await this.launcher.stopAll();
      await this.stop();
      this.removeFiles();
      removeHandlers();
    }
  }

  /** Certifies a node, and writes its key and its store key, as `secagg join` does. */
  enrolNode(id: string, roles: readonly Role[]): Identity {
    this.writeStoreKey(id);
    return this.enrol(id, roles);
  }

  /** Signs and writes the roster, and a policy with one cluster whose budget is unlimited. */
  writePolicy(cluster: ClusterTerms, fleet: FleetTerms): void {
    this.signDocuments({ ...fleet, clusters: [clusterTerms(this.cluster, { ...cluster, ...UNLIMITED_BUDGET })] });
    this.writeDocuments();
  }

  /** Call this again with another name to add a replica on the same database. */
  override startCoordinator(settings: object, name?: string): Promise<ServiceProcess> {
    const { databaseUrl } = this;
    const storage = databaseUrl === undefined ? {} : { databaseUrl, dataDir: undefined };
    const identity = { id: 'coordinator', identityKeyFile: this.keyFile('coordinator') };
    return super.startCoordinator({ ...identity, ...storage, ...settings }, name);
  }

  protected override configure(id: string, settings: object): string {
    return super.configure(id, { monitorTokenFile: writeMonitorToken(this.folder), ...settings });
  }

  /** Starts a node without a fleet, with the settings that `secagg start` writes but without a token. */
  async startStandaloneNode(script: string): Promise<ServiceProcess> {
    const id = this.enrolNode(STANDALONE_ID, ['router']).id;
    const keys = { storeKeyFile: this.storeKeyFile(id), authorityKeyFile: undefined };
    const config = this.configure(id, { standalone: true, ...NEW_NODE_ROUTING, ...keys });
    const service = this.launcher.start(id, script, config, this.getProcessOptions(id));
    await service.url;
    return service;
  }

  async startNodes(ids: readonly string[], settings?: object): Promise<void> {
    this.nodes = await Promise.all(ids.map((id) => this.startNode(id, settings)));
  }

  /** Returns a client of the coordinator that signs its reads, as the recommended policy requires. */
  async connectAs(party: Identity): Promise<CoordinatorClient> {
    const signRead = createReadSigner(this.authority.publicKey, party);
    return new CoordinatorClient({ url: await this.coordinator.url, connections: 32, signRead });
  }

  /** Replaces `api` with a client that signs its reads. */
  async signReadsAs(party: Identity): Promise<void> {
    await this.api.close();
    this.api = await this.connectAs(party);
  }

  async untilPublished(round: number): Promise<void> {
    const phase = await this.waitForOutcome(round, Infinity);
    if (phase !== 'published') throw new Error(`expected round ${round} to be published, got ${phase}`);
  }

  async audit(round: number): Promise<AuditedRound> {
    return auditTranscript(this.authority.publicKey, await this.api.transcript(this.cluster, round));
  }

  /** Returns the options of Node.js that write a profile with this name, if the benchmark is profiled. */
  getProfilingOptions(name: string): string[] {
    return getProfilingOptions(this.profiles, name);
  }

  protected getProcessOptions(name: string): Partial<ProcessSpec> {
    return this.processOptions.get(name) ?? { nodeOptions: this.getProfilingOptions(name) };
  }
}

export const listIds = (prefix: string, count: number): PartyId[] =>
  Array.from({ length: count }, (_, i) => `${prefix}-${i}` as PartyId);
