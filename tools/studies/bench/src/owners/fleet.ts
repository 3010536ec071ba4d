/** Runs the policy of `--owners several` with a real coordinator and committee. This process acts as the routers. */
import { CoordinatorClient } from '@secagg/client';
import { epsilonToRho } from '@secagg/dp-noise';
import { clusterTerms, type Identity } from '@secagg/protocol';
import { recommendTerms } from '@secagg/protocol/internal';
import { type ServiceProcess } from '@secagg/sandbox/processes';
import {
  addRecommendedMinimum,
  createPairLayout,
  createRecommendedTerms,
  RECOMMENDED_FLEET_TERMS,
} from '@secagg/sandbox/recommended';
import { DEFAULT_MEASURES, GENERAL_TASK } from '@secagg/schema/internal';
import { createReadSigner } from '@secagg/testbed/signed-reads';
import { BenchFleet, type Scripts, UNLIMITED_BUDGET } from '../services';

const COMMITTEE = { size: 7, threshold: 3 } as const;
const TASKS = ['chat', 'code', GENERAL_TASK, 'math'];
const DELTA = 1e-6;
/** Rounds can follow each other without a pause. */
const PERIOD_MS = 1;
/** One process builds all the proofs, and the members share its cores, so a round takes longer than in a real fleet. */
const DURATION_MS = 600_000;
const TIMINGS = {
  reportGraceMs: 60_000,
  answerGraceMs: 60_000,
  proposalTimeoutMs: 120_000,
  undecidedTimeoutMs: 300_000,
};

export interface FleetOptions {
  /** The number of model–task pairs, which must be a multiple of four. */
  readonly pairs: number;
  readonly routers?: number;
  /** Whether the layout has a minimum of routers per pair and the measure `speed`, as that of a new fleet does. */
  readonly hasMinimum?: boolean;
  /** Whether `maxParticipants` and all deadlines have their defaults. A busy machine can then miss the deadline. */
  readonly followsRoster?: boolean;
  /** A PostgreSQL database for the coordinator, which otherwise uses SQLite. */
  readonly databaseUrl?: string;
}

export class OwnersFleet extends BenchFleet {
  readonly routers: readonly Identity[];
  members: readonly ServiceProcess[] = [];
  private readonly createdAtMs = Date.now();

  constructor(
    scripts: Scripts,
    private readonly options: FleetOptions,
  ) {
    super(scripts);
    this.routers = Array.from({ length: options.routers ?? 300 }, (_, i) => this.certify(`router-${i}`, ['router']));
  }

  /** Polls once as each router, because a round with a period starts only if enough routers are connected. */
  async connectRouters(): Promise<void> {
    for (const router of this.routers) {
      const client = await this.connectAs(router);
      const query = { after: 0, router: router.id, waitMs: 0, mark_ms: this.createdAtMs };
      await client.openRound(this.cluster, query).finally(() => client.close());
    }
  }

  protected async startProcesses(): Promise<void> {
    const { pairs, hasMinimum, followsRoster, databaseUrl } = this.options;
    const candidates = Array.from({ length: COMMITTEE.size }, (_, i) => this.enrol(`member-${i}`, ['committee']).id);
    for (const id of candidates) this.writeStoreKey(id);
    const models = Array.from({ length: pairs / TASKS.length }, (_, i) => `model-${i}`);
    const recommended = recommendTerms({
      owners: 'several',
      nodes: this.routers.length,
      threshold: COMMITTEE.threshold,
    });
    const minimum = recommended.minParticipants;
    const { layout } =
      addRecommendedMinimum(createPairLayout({ models, tasks: TASKS }), {
        nodes: this.routers.length,
        threshold: COMMITTEE.threshold,
        minParticipants: minimum,
        colluders: recommended.colluders,
        rho: epsilonToRho(recommended.epsilon, DELTA),
      }) ?? {};
    const terms = clusterTerms(this.cluster, {
      ...createRecommendedTerms({ models, tasks: TASKS, measures: DEFAULT_MEASURES }, PERIOD_MS),
      ...(hasMinimum && { layout }),
      min_participants_per_group: minimum,
      min_assumed_colluders: recommended.colluders,
      ...UNLIMITED_BUDGET,
    });
    this.signDocuments({ ...RECOMMENDED_FLEET_TERMS, clusters: [terms], committee: { candidates, ...COMMITTEE } });
    this.writeDocuments();
    const plan = {
      cluster: this.cluster,
      keys: models.flatMap((model) => TASKS.map((task) => `${model}:${task}`)).sort(),
      minParticipantsPerGroup: minimum,
      privacy: { epsilon: recommended.epsilon },
      ...(!followsRoster && { durationMs: DURATION_MS, maxParticipants: this.routers.length }),
    };
    await this.startCoordinator({
      clusters: [plan],
      ...(!followsRoster && { timings: TIMINGS }),
      ...(databaseUrl && { databaseUrl, dataDir: undefined }),
    });
    await this.api.close();
    this.api = await this.connectAs(this.operator);
    this.members = await Promise.all(candidates.map((id) => this.startNode(id)));
  }

  private async connectAs(party: Identity): Promise<CoordinatorClient> {
    const signRead = createReadSigner(this.authority.publicKey, party);
    return new CoordinatorClient({ url: await this.coordinator.url, connections: 32, signRead });
  }
}
