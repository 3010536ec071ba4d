/**
 * Runs weeks of the coordinator's schedule in simulated time. The announcements, the noise, the rule for opening and
 * the journal are real. To save CPU time, most rounds skip the encryption and the committee.
 */
import { createTasks } from '@secagg/fixtures/tasks';
import { WordSum } from '@secagg/crypto/internal/pad/words';
import { sumRows } from '@secagg/fixtures/noisy-round';
import { type CoordinatorEvent, roundOf, type RoundState } from '@secagg/protocol/internal/core/coordinator/state';
import { applyMinimums } from '@secagg/protocol/internal/core/round/openings';
import { roundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { buildContribution } from '@secagg/protocol/internal/core/router/contribute';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { runCommittee } from '@secagg/protocol/internal/local/local-member';
import { type FleetPolicy, type RandomBytes, type RoundConfig } from '@secagg/schema';
import { isClosed, limitPresence } from '@secagg/schema/internal/layout/presence';
import { listCarriedRounds, readRoundSpans } from '@secagg/schema/internal/layout/spans';
import { unsafeSeededRandom } from '@secagg/test-support/random';
import { cluster as clusterSchema, type TriggeredCluster } from '../../src/cluster-config';
import { listDue } from '../../src/conditions/render';
import { assessHealth } from '../../src/overview/health';
import { NodeClocks } from '../../src/fleet/node-clocks';
import { RouterActivity } from '../../src/fleet/router-activity';
import { WaitingRouters } from '../../src/fleet/waiting-routers';
import { type Marks } from '../../src/planning/periods';
import { type NextRound } from '../../src/schedule/next-round';
import { createAnnouncementStep, RoundTriggers } from '../../src/schedule/start-rounds';
import { type RuntimeState } from '../../src/state/runtime-state';
import { memoryJournal } from './memory-journal';

const HOUR_MS = 3_600_000;
const START_MS = Date.UTC(2026, 0, 1);
const ROUTERS = 6;

/** Each router's requests an hour, by model. */
export type Rates = Readonly<Record<string, readonly number[]>>;

export interface Period {
  readonly hours: number;
  readonly requests: number;
  /** Includes the requests that the round has carried. */
  readonly openRequests: number;
}

export class SimulatedSchedule {
  readonly fleet: LocalFleet;
  readonly events: CoordinatorEvent[] = [];
  /** The number of further rounds that run the whole protocol. */
  encryptedRounds = 0;
  /** The nodes' `observationRetentionHours`. */
  retentionHours = Infinity;
  /** Whether the nodes offer to carry their totals. */
  retainsTotals = false;
  /** For each round, each router's requests by model. */
  private readonly history = new Map<number, Rates>();
  private readonly triggered: TriggeredCluster;
  private readonly waiting = new WaitingRouters();
  private readonly random: RandomBytes;
  private nowMs = START_MS;

  /** @param plan The first cluster's entry in a coordinator's configuration file. */
  constructor({ clusters: [terms], protocol_versions }: FleetPolicy, plan: object, seed = 'schedule') {
    this.random = unsafeSeededRandom(seed);
    this.triggered = clusterSchema.parse(plan);
    this.fleet = new LocalFleet({
      routers: ROUTERS,
      committee: { size: 1, threshold: 1 },
      random: this.random,
      nowMs: START_MS,
      clusterHash: terms.cluster,
      cluster: terms,
      policy: { protocol_versions },
    });
    this.fleet.coordinator.onEvent = (event) => void this.events.push(event);
    this.fleet.startEpoch(START_MS);
    this.waiting.setElsewhere(terms.cluster, [...this.marks.keys()]);
  }

  /** Continues under another policy's periods. */
  adoptPeriods({ clusters: [{ periods }] }: FleetPolicy): void {
    const { state } = this.fleet.coordinator;
    const { policy } = state.view;
    state.view = { ...state.view, policy: { ...policy, clusters: [{ ...policy.clusters[0], periods }] } };
  }

  /** Runs the rounds that are due within the next days, and returns their periods. */
  run(days: number, rates: Rates): Period[] {
    const endMs = this.nowMs + days * 24 * HOUR_MS;
    const periods: Period[] = [];
    for (let atMs = this.findNext().atMs ?? Infinity; atMs <= endMs; atMs = this.findNext().atMs ?? Infinity)
      periods.push(this.runRound(atMs, rates));
    return periods;
  }

  /** @param state The state of this coordinator, or of a replica. */
  findNext(state = this.fleet.coordinator.state): NextRound {
    return this.createTriggers(state).next(this.fleet.cluster) as NextRound;
  }

  /** Returns the cluster's problems, as `secagg status` lists them while every node is connected. */
  listProblems() {
    const { state } = this.fleet.coordinator;
    const sources = {
      clusters: new Map([[this.fleet.cluster, this.triggered]]),
      contacts: {
        clocks: new NodeClocks(),
        isPolling: () => true,
        get: () => ({ isConnected: true }),
        findDecline: () => undefined,
      },
      memberLiveness: {
        get: () => ({ isAnswering: true }),
        hasObservedFullWindow: () => true,
        isIdle: () => false,
        listRejectingCandidates: () => [],
      },
      readiness: { listConditions: () => [] },
      routerActivity: new RouterActivity(),
      triggers: this.createTriggers(state),
      unstored: { findOverdue: () => undefined },
      waiting: this.waiting,
    };
    return listDue(
      assessHealth(state, sources as never, { withParties: true, nowMs: this.nowMs }).clusters[0].conditions,
    );
  }

  private get marks(): Marks {
    const markMs = Math.max(START_MS, this.nowMs - this.retentionHours * HOUR_MS);
    const retained = this.retainsTotals ? [[1, this.history.size] as const] : [];
    return new Map(this.fleet.routers.map(({ identity }) => [identity.id, { markMs, retained }]));
  }

  private createTriggers(state: LocalFleet['coordinator']['state']): RoundTriggers {
    const runtime = { journal: memoryJournal(state), tasks: createTasks(), now: () => this.nowMs } as RuntimeState;
    return new RoundTriggers(runtime, [this.triggered], this.waiting, jest.fn(), jest.fn(), () => this.marks);
  }

  private runRound(atMs: number, rates: Rates): Period {
    const { fleet } = this;
    const { coordinator, cluster } = fleet;
    const hours = Math.min((atMs - this.nowMs) / HOUR_MS, this.retentionHours);
    this.nowMs = atMs;
    if (atMs + HOUR_MS > (coordinator.state.epoch?.body.not_after_ms ?? 0)) fleet.startEpoch(atMs);
    const runtime = { context: coordinator.context, now: () => atMs };
    coordinator.commit(createAnnouncementStep(runtime, this.triggered.plan, false, this.marks)(coordinator.state));
    const key = roundKey(cluster, coordinator.state.latestRound.get(cluster) as number);
    const round = roundOf(coordinator.state, key);
    const { config } = round.verified;
    const { layout } = config;
    const own = Object.entries(rates).map(([model, perHour]) => ({
      model,
      byRouter: perHour.map((rate) => this.drawCount(rate * hours)),
    }));
    this.history.set(config.round, Object.fromEntries(own.map(({ model, byRouter }) => [model, byRouter])));
    const counts = own.map(({ model, byRouter }) => {
      const span = listCarriedRounds(readRoundSpans(config), `${model}:general`, 'requests');
      const earlier = span.map((entry) => this.history.get(entry.round)?.[model] ?? []);
      return {
        model,
        byRouter: byRouter.map((count, r) => earlier.reduce((sum, past) => sum + (past[r] ?? 0), count)),
      };
    });
    const vectors = fleet.routers.map((_, r) =>
      this.buildVector(
        layout,
        counts.map(({ model, byRouter }) => [model, byRouter[r] ?? 0]),
      ),
    );
    if (this.encryptedRounds-- > 0) this.runProtocol(round, vectors);
    else this.publishDirectly(round, vectors);

    const published = new WordSum(round.verified.dimension, layout.word_bits);
    published.addPacked(round.result?.[0].words as Uint8Array);
    const sums = published.toSigned();
    fleet.forget(key);
    const open = counts.filter(({ model }) => !isClosed(layout, sums, layout.keys.indexOf(`${model}:general`)));
    const add = (some: typeof counts): number => some.flatMap(({ byRouter }) => byRouter).reduce((a, b) => a + b, 0);
    return { hours, requests: add(own), openRequests: add(open) };
  }

  /** Has about the variance of a Poisson count. */
  private drawCount(mean: number): number {
    return Math.max(0, Math.round(mean + Math.sqrt(3 * mean) * (this.random(1)[0] / 127.5 - 1)));
  }

  private buildVector(layout: RoundConfig['layout'], counts: readonly (readonly [string, number])[]): Float64Array {
    const limit = layout.max_requests_per_pair ?? Infinity;
    const rows = counts.map(
      ([model, count]) => [{ model, task: 'general', success: true, latency_s: 2 }, Math.min(count, limit)] as const,
    );
    const { sums } = sumRows(layout, rows, 0, this.random);
    limitPresence(layout, sums);
    return sums;
  }

  private runProtocol({ verified }: RoundState, vectors: readonly Float64Array[]): void {
    const { coordinator, members, routers } = this.fleet;
    for (const [r, { identity }] of routers.entries())
      coordinator.contribute(
        verified.key,
        buildContribution(verified, identity, vectors[r], this.random, this.nowMs).bytes,
      );
    runCommittee(coordinator, members, verified.config.deadline_ms);
  }

  private publishDirectly(round: RoundState, vectors: readonly Float64Array[]): void {
    const { config, dimension, key } = round.verified;
    const { layout, privacy } = config;
    const variance = (ROUTERS * privacy.noise_variance_numerator) / privacy.noise_variance_denominator;
    const { sums: noise } = sumRows(layout, [], variance, this.random);
    const sums = noise.map((value, i) => vectors.reduce((sum, vector) => sum + vector[i], value));
    const packSums = () => {
      const words = new WordSum(dimension, layout.word_bits);
      words.addIntegers(sums);
      return [{ group: 0, words: words.toPacked() }];
    };
    const presence = { parts: { sums: packSums() } };
    applyMinimums(config, ROUTERS, sums);
    const set = { groups: [{ group: 0, members: this.fleet.routers }] };
    Object.assign(round, { phase: 'answering', proposal: { set }, presence });
    const events = [{ type: 'round-published', key, sums: packSums() }] as const;
    this.fleet.coordinator.commit({ events: [...events], reply: undefined });
  }
}
