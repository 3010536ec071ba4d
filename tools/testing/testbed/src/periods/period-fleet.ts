/**
 * Drives six nodes and a coordinator to test periods across crashes. Unlike the end-to-end `Fleet`, it retries every
 * call and holds no round, so it works with both real processes and the simulator. Each router reports its own model,
 * so that a result shows what each router contributed.
 */
import { CoordinatorClient, RouterNodeClient } from '@secagg/client';
import { FleetFiles } from '@secagg/fixtures/fleet';
import { RECOMMENDED_FLEET_TERMS } from '@secagg/fixtures/recommended';
import { createReadSigner } from '@secagg/fixtures/signed-reads';
import { auditTranscript } from '@secagg/protocol';
import { clusterTerms } from '@secagg/protocol/internal/core/fleet/authority';
import { sum } from '@secagg/sandbox/statistics';
import { type ClusterPolicy, type PartyId, type RoundConfig, SecaggError } from '@secagg/schema';
import { GENERAL_TASK } from '@secagg/schema/internal/layout/general-task';
import { type RoundOverrides } from '@secagg/schema/internal/messages/operator';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { isSettled, retryUntil, type Subject } from '../crashes/fixture';
import { createAttributionTerms, createBasicLayout, createPrivacyTerms } from '../crashes/policy';
import { DEFAULT_KIND, type FleetKind, fleetTerms } from '../crashes/terms';

export const ROUTERS = Array.from({ length: 6 }, (_, i) => `router-${i}`);
/** The number of requests in a batch. Half of it is more than eight standard errors of a noisy count. */
export const BATCH = 40;
const LIMIT_MS = 600_000;
const ONCE = { attempts: 1, timeoutMs: 10_000 };

/**
 * - `recommended` has signed pairs, proofs, quotas and periods, and only members can read results.
 * - `without-periods` differs from it only in the periods.
 * - `carrying` adds carried totals, and a minimum per pair whose closed counts are published.
 * - `signals` has periods and signed pairs with the input `signals`, but neither proofs nor quotas.
 */
export type PeriodPolicy = 'recommended' | 'without-periods' | 'carrying' | 'signals';

export interface PeriodFleetOptions {
  readonly policy: PeriodPolicy;
  readonly periodMs: number;
  /** Only tests of exact sums disable the noise. */
  readonly hasNoise: boolean;
}

/** With noise, each count is rounded to whole batches. */
export interface PublishedCounts {
  readonly config: RoundConfig;
  readonly participants: number;
  /** The requests of each router. */
  readonly requests: readonly number[];
  /** The requests of each router that have a latency. Absent if the round has a histogram instead. */
  readonly latencies?: readonly number[];
  /** The capped requests of each router. Absent if the round has no minimum per pair. */
  readonly presence?: readonly number[];
}

function createPeriodTerms(policy: PeriodPolicy, periodMs: number): Partial<ClusterPolicy> {
  if (policy === 'signals') {
    const pairs = { routers: ROUTERS, tasks: [], maxRequests: 1000, proofs: false };
    return { periods: { min_ms: periodMs }, layout: createBasicLayout({ ...pairs, input: 'signals' }) };
  }
  const carrying = policy === 'carrying' && { minimum: { routers: 3, requests: BATCH, measures: {} }, carry: true };
  const { periods, ...terms } = createAttributionTerms({ routers: ROUTERS, tasks: [], periodMs, ...carrying });
  return policy === 'without-periods' ? terms : { ...terms, periods };
}

export class PeriodFleet extends FleetFiles {
  readonly subjects = new Map<string, Subject>();
  private readonly operator = this.enrol('operator', ['operator']);
  private readonly acknowledged = new Map<string, number>();
  private readonly clients = new Map<string, RouterNodeClient>();
  private readonly kind: FleetKind;
  private readonly periodMs: number;
  readonly api: CoordinatorClient;

  constructor(
    folder: string,
    private readonly url: string,
    { policy, periodMs, hasNoise }: PeriodFleetOptions,
  ) {
    super({ name: 'periods', folder, lifetimeMs: 90 * DAY_MS });
    this.kind = hasNoise ? DEFAULT_KIND : 'recommended';
    this.periodMs = periodMs;
    const signRead = createReadSigner(this.authority.publicKey, this.operator);
    this.api = new CoordinatorClient({ url, signRead, ...ONCE });
    this.enrol('coordinator', ['coordinator']);
    for (const id of ROUTERS) {
      this.enrol(id, ['router', 'committee']);
      this.writeStoreKey(id);
    }
    this.signPolicy(policy);
  }

  signPolicy(policy: PeriodPolicy): void {
    const terms = createPeriodTerms(policy, this.periodMs);
    this.signDocuments({
      ...RECOMMENDED_FLEET_TERMS,
      clusters: [
        clusterTerms(this.cluster, { ...terms, min_participants_per_group: 3, ...createPrivacyTerms(this.kind) }),
      ],
      committee: { candidates: ROUTERS.slice(0, 4) as PartyId[], size: 4, threshold: 2 },
    });
    this.writeDocuments();
  }

  /** Returns the configuration file of each party. */
  writeConfigs(plan: object = {}): Map<string, string> {
    const { noise, rho, maxRoundRho, budgetRho } = fleetTerms(this.kind);
    const cluster = {
      cluster: this.cluster,
      models: ROUTERS,
      tasks: [GENERAL_TASK],
      minParticipantsPerGroup: 3,
      maxParticipants: ROUTERS.length,
      sendDelayMs: 0,
      durationMs: 15_000,
      privacy: { unit: 'request', rho: noise ? rho : 'unsafe-none' },
      ...plan,
    };
    const timings = { proposalTimeoutMs: 30_000, undecidedTimeoutMs: 100_000 };
    const port = Number(new URL(this.url).port);
    const settings = { unsafeNoNoise: !noise, maxRoundRho, budgetRho, retryMaxMs: 1000 };
    return new Map([
      ['coordinator', this.configureCoordinator({ port, timings, clusters: [cluster] })],
      ...ROUTERS.map((id) => [id, this.configureRouter(id, this.url, settings)] as const),
    ]);
  }

  async start(names: readonly string[] = [...this.subjects.keys()]): Promise<void> {
    await Promise.all(names.map(async (name) => this.subjects.get(name)?.start()));
  }

  async kill(names: readonly string[] = [...this.subjects.keys()]): Promise<void> {
    await Promise.all(names.map(async (name) => this.subjects.get(name)?.kill()));
  }

  /** Repeats a call to a node until it returns a value. */
  callNode<T>(id: string, what: string, call: (client: RouterNodeClient) => Promise<T | undefined>): Promise<T> {
    return retryUntil(`${id} to ${what}`, LIMIT_MS, async () => {
      const url = this.subjects.get(id)?.url;
      if (url === undefined) return undefined;
      const client = this.clients.get(url) ?? new RouterNodeClient({ url, ...ONCE });
      this.clients.set(url, client);
      return call(client);
    });
  }

  /**
   * Reports one batch to each of the routers.
   * @param model defaults to each router's own model
   */
  async report(routers: readonly string[] = ROUTERS, model?: string, size = BATCH): Promise<void> {
    for (const id of routers) {
      const total = (this.acknowledged.get(id) ?? 0) + size;
      const row = { model: model ?? id, task: GENERAL_TASK, success: true, latency_s: 1 };
      const rows = Array.from({ length: size }, () => row);
      await this.callNode(id, 'accept a batch', (client) =>
        client.postObservations(rows, { idempotencyKey: `batch-${total}` }),
      );
      this.acknowledged.set(id, total);
    }
  }

  async requestRound(overrides: RoundOverrides = {}): Promise<RoundConfig> {
    const request = this.request(this.operator, { action: 'start-round', cluster: this.cluster, overrides });
    return roundConfigMessage.decode((await this.api.startRound(this.cluster, request)).announcement.body);
  }

  /** Starts a round as soon as the coordinator allows one. */
  startRound(overrides?: RoundOverrides): Promise<RoundConfig> {
    const temporary = ['policy', 'insufficient_participants', 'committee_unavailable', 'round_open'];
    return retryUntil('a round to start', LIMIT_MS, () =>
      this.requestRound(overrides).catch((error: unknown) => {
        throw error instanceof SecaggError && temporary.includes(error.code)
          ? new SecaggError('unavailable', error.message)
          : error;
      }),
    );
  }

  /** Waits until a round has finished, and audits it. Returns undefined unless it was published. */
  async readRound(round: number): Promise<PublishedCounts | undefined> {
    const phase = await retryUntil(`round ${round} to finish`, LIMIT_MS, async () => {
      const status = await this.api.roundStatus(this.cluster, round, { waitMs: 2000 });
      return ['published', 'aborted', 'undecided'].find((final) => final === status?.phase);
    });
    if (phase !== 'published') return undefined;
    const transcript = await retryUntil('the transcript', LIMIT_MS, () => this.api.transcript(this.cluster, round));
    const audited = auditTranscript(this.authority.publicKey, transcript);
    if (audited.kind !== 'opened') throw new Error(`round ${round} is published, but has no sums`);
    const { config } = audited.round;
    const { fields, keys } = config.layout;
    const readCounts = (name: string): number[] => {
      const field = fields.findIndex((spec) => spec.name === name);
      const counts = keys.map((_, key) => audited.sums[0].values[key * fields.length + field] / fields[field].scale);
      return fleetTerms(this.kind).noise ? counts.map((count) => Math.round(count / BATCH) * BATCH) : counts;
    };
    const hasLatencyCount = fields.some(({ name }) => name === 'latency_samples');
    return {
      config,
      participants: audited.set.groups[0].members.length,
      requests: readCounts('samples'),
      ...(config.layout.pair_minimum && { presence: readCounts('presence') }),
      ...(hasLatencyCount && { latencies: readCounts('latency_samples') }),
    };
  }

  async runRound(overrides?: RoundOverrides): Promise<PublishedCounts | undefined> {
    return this.readRound((await this.startRound(overrides)).round);
  }

  /** Checks that every acknowledged observation is published once, still stored, or counted as expired. */
  async checkAccounts(): Promise<string[]> {
    const latest = await retryUntil('the latest round', LIMIT_MS, () => this.api.latestRound(this.cluster));
    const rounds: (PublishedCounts | undefined)[] = [];
    for (let round = 1; round <= latest.round; round++) rounds.push(await this.readRound(round));
    const problems: string[] = [];
    for (const [i, id] of ROUTERS.entries()) {
      const { observations, periods } = await this.callNode(id, 'settle its rounds', async (client) => {
        const status = await client.status();
        return isSettled(status) ? status : undefined;
      });
      const published = sum(rounds.map((round) => round?.requests[i] ?? 0));
      const expired = sum(Object.values(periods?.expired ?? {}));
      if (published + observations.waiting + expired !== this.acknowledged.get(id))
        problems.push(
          `${id} acknowledged ${this.acknowledged.get(id)} observations, but ${published} are published, ${observations.waiting} wait and ${expired} have expired`,
        );
    }
    return problems;
  }

  async closeClients(): Promise<void> {
    await Promise.all([this.api, ...this.clients.values()].map((client) => client.close()));
  }
}
