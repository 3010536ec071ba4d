/** Runs a vector cluster in which the coordinator and every node are real processes. */
import { clusterTerms, type Identity } from '@secagg/protocol';
import { decodeVector, MAX_VECTOR_LENGTH, type PartyId, type RoundConfig, roundConfigMessage } from '@secagg/schema';
import { TrialFleetDirectory } from '@secagg/sandbox/fleet';
import { type ServiceProcess } from '@secagg/sandbox/processes';
import { type Scripts, Services, UNLIMITED_BUDGET } from '../services';

export const NODES = 5;
const COMMITTEE = { size: 4, threshold: 2 } as const;
/** Rounds add real noise, but so little that each node's vector stands out in the sum. */
const RHO = 500;

/** Timeouts, body limits and send times keep their defaults, so the benchmark also shows that they suffice. */
export class VectorCluster extends Services<TrialFleetDirectory> {
  readonly coordinator: ServiceProcess;
  nodes: readonly ServiceProcess[] = [];
  private readonly operator: Identity;
  private readonly ids = Array.from({ length: NODES }, (_, i) => `node-${i}` as PartyId);

  constructor(folder: string, scripts: Scripts, suite: RoundConfig['suite']) {
    super(new TrialFleetDirectory({ name: 'bench', folder }), scripts);
    const { fleet } = this;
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
      ...UNLIMITED_BUDGET,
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

  async begin(): Promise<void> {
    this.nodes = await this.startNodes(this.ids, { privacyUnit: 'router', maxRoundRho: 1000, budgetRho: 4000 });
  }

  /** Starts a round, waits until it is published, and returns its number. Throws if the round fails. */
  async runRound(): Promise<number> {
    const { api, fleet } = this;
    const request = fleet.request(this.operator, { action: 'start-round', cluster: fleet.cluster });
    const { round } = roundConfigMessage.decode((await api.startRound(fleet.cluster, request)).announcement.body);
    await this.untilPublished(round);
    return round;
  }

  /** Recomputes the sum of a published round from its transcript. */
  async auditSum(round: number): Promise<Float64Array> {
    const audited = await this.audit(round);
    const { vector } = audited.round.config.layout;
    if (audited.kind !== 'opened' || !vector) throw new Error(`expected round ${round} to open a vector sum`);
    return decodeVector(vector, audited.sums[0].values);
  }
}
