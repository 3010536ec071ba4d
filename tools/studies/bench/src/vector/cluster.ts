/** Runs a vector cluster in which the coordinator and every node are real processes. */
import { CoordinatorClient } from '@secagg/client';
import { auditTranscript, clusterTerms, type Identity } from '@secagg/protocol';
import { decodeVector, MAX_VECTOR_LENGTH, type PartyId, type RoundConfig, roundConfigMessage } from '@secagg/schema';
import { FleetFolder } from '@secagg/sandbox/fleet';
import { ServiceProcess } from '@secagg/sandbox/processes';
import { eventually } from '@secagg/sandbox/wait';
import { type Scripts } from '../http/cluster';
import { getProfilingOptions } from '../profile';

export const NODES = 5;
const COMMITTEE = { size: 4, threshold: 2 } as const;
/** Rounds add real noise, but so little that each node's vector stands out in the sum. */
const RHO = 500;
const UNLIMITED = Number.MAX_SAFE_INTEGER;
const EPOCH_TIMEOUT_MS = 120_000;

/** Timeouts, body limits and send times keep their defaults, so the benchmark also shows that they suffice. */
export class VectorCluster {
  readonly coordinator: ServiceProcess;
  nodes: readonly ServiceProcess[] = [];
  private readonly fleet: FleetFolder;
  private readonly operator: Identity;
  private readonly ids = Array.from({ length: NODES }, (_, i) => `node-${i}` as PartyId);
  private client: CoordinatorClient | undefined;

  constructor(
    folder: string,
    private readonly scripts: Scripts,
    suite: RoundConfig['suite'],
  ) {
    const fleet = new FleetFolder({ name: 'bench', folder });
    this.fleet = fleet;
    fleet.enrol('coordinator', ['coordinator']);
    this.operator = fleet.certify('operator', ['operator']);
    const candidates = this.ids.slice(0, COMMITTEE.size);
    for (const id of this.ids) {
      fleet.enrol(id, candidates.includes(id) ? ['router', 'committee'] : ['router']);
      fleet.writeStoreKey(id);
    }
    const terms = clusterTerms(fleet.cluster, {
      privacy_units: ['router'],
      min_participants_per_group: NODES,
      max_round_rho_units: UNLIMITED,
      budget_rho_units: UNLIMITED,
    });
    fleet.signDocuments({ suites: [suite], clusters: [terms], committee: { candidates, ...COMMITTEE } });
    fleet.writeDocuments();
    const cluster = {
      cluster: fleet.cluster,
      vector: { length: MAX_VECTOR_LENGTH, l2Bound: 1 },
      minParticipantsPerGroup: NODES,
      maxParticipants: NODES,
      privacy: { rho: RHO },
    };
    const config = fleet.configureCoordinator({ clusters: [cluster] });
    this.coordinator = this.start('coordinator', scripts.coordinator, config);
  }

  /** Starts the nodes and waits until the first epoch is active. */
  async begin(): Promise<void> {
    const url = await this.coordinator.url;
    this.client = new CoordinatorClient({ url });
    const settings = { privacyUnit: 'router', maxRoundRho: 1000, budgetRho: 4000 };
    this.nodes = this.ids.map((id) =>
      this.start(id, this.scripts.routerNode, this.fleet.configureRouter(id, url, settings)),
    );
    await Promise.all(this.nodes.map((node) => node.url));
    await eventually('an epoch', async () => (await this.api.currentEpoch()) !== undefined, EPOCH_TIMEOUT_MS);
  }

  /** Starts a round, waits until it is published, and returns its number. Throws if the round fails. */
  async runRound(): Promise<number> {
    const { api, fleet } = this;
    const request = fleet.request(this.operator, { action: 'start-round', cluster: fleet.cluster });
    const { round } = roundConfigMessage.decode((await api.startRound(fleet.cluster, request)).announcement.body);
    for (;;) {
      const phase = (await api.roundStatus(fleet.cluster, round, { waitMs: 25_000 }))?.phase;
      if (phase === 'published') return round;
      if (phase === 'aborted' || phase === 'undecided')
        throw new Error(`expected round ${round} to be published, got ${phase}`);
    }
  }

  /** Recomputes the sum of a published round from its transcript. */
  async auditSum(round: number): Promise<Float64Array> {
    const transcript = await this.api.transcript(this.fleet.cluster, round);
    const audited = auditTranscript(this.fleet.authority.publicKey, transcript);
    const { vector } = audited.round.config.layout;
    if (audited.kind !== 'opened' || !vector) throw new Error(`expected round ${round} to open a vector sum`);
    return decodeVector(vector, audited.sums[0].values);
  }

  async stop(): Promise<void> {
    await this.client?.close();
    // Node.js writes a CPU profile only on a clean exit.
    const services = [this.coordinator, ...this.nodes];
    await Promise.all(services.map((service) => (this.scripts.profiles ? service.stop() : service.kill())));
  }

  private get api(): CoordinatorClient {
    if (!this.client) throw new Error('the cluster has not been started; call begin() first');
    return this.client;
  }

  private start(name: string, script: string, config: string): ServiceProcess {
    const nodeOptions = getProfilingOptions(this.scripts.profiles, name);
    return new ServiceProcess({ name, script, environment: { SECAGG_CONFIG: config }, nodeOptions });
  }
}
