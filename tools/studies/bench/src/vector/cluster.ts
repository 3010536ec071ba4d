/** Runs a vector cluster in which the coordinator and every node are real processes. */
import { clusterTerms } from '@secagg/protocol';
import { decodeVector, MAX_VECTOR_LENGTH, type PartyId, type RoundConfig } from '@secagg/schema';
import { type ServiceProcess } from '@secagg/sandbox/processes';
import { BenchFleet, type Scripts, UNLIMITED_BUDGET } from '../services';

export const NODES = 5;
const COMMITTEE = { size: 4, threshold: 2 } as const;
/** Rounds add real noise, but so little that each node's vector stands out in the sum. */
const RHO = 500;

/** Timeouts, body limits and send times keep their defaults, so the benchmark also shows that they suffice. */
export class VectorCluster extends BenchFleet {
  nodes: readonly ServiceProcess[] = [];

  constructor(
    scripts: Scripts,
    private readonly suite: RoundConfig['suite'],
  ) {
    super(scripts);
  }

  protected async startProcesses(): Promise<void> {
    const ids = Array.from({ length: NODES }, (_, i) => `node-${i}` as PartyId);
    const candidates = ids.slice(0, COMMITTEE.size);
    for (const id of ids) {
      this.enrol(id, candidates.includes(id) ? ['router', 'committee'] : ['router']);
      this.writeStoreKey(id);
    }
    const terms = clusterTerms(this.cluster, {
      privacy_units: ['router'],
      min_participants_per_group: NODES,
      ...UNLIMITED_BUDGET,
    });
    this.signDocuments({ suites: [this.suite], clusters: [terms], committee: { candidates, ...COMMITTEE } });
    this.writeDocuments();
    const cluster = {
      cluster: this.cluster,
      vector: { length: MAX_VECTOR_LENGTH, l2Bound: 1 },
      minParticipantsPerGroup: NODES,
      maxParticipants: NODES,
      privacy: { rho: RHO },
    };
    await this.startCoordinator({ clusters: [cluster] });
    const settings = { privacyUnit: 'router', maxRoundRho: 1000, budgetRho: 4000 };
    this.nodes = await Promise.all(ids.map((id) => this.startNode(id, settings)));
  }

  /** Recomputes the sum of a published round from its transcript. */
  async auditSum(round: number): Promise<Float64Array> {
    const audited = await this.audit(round);
    const { vector } = audited.round.config.layout;
    if (audited.kind !== 'opened' || !vector) throw new Error(`expected round ${round} to open a vector sum`);
    return decodeVector(vector, audited.sums[0].values);
  }
}
