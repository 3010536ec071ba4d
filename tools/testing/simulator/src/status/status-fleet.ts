/** Drives a recommended fleet through its six-hour periods, and records the facts from which the truth is derived. */
import { setTimeout as pause } from 'node:timers/promises';
import { CoordinatorClient, RouterNodeClient, type RouterNodeStatus } from '@secagg/client';
import { type FleetFiles } from '@secagg/fixtures/fleet';
import { createReadSigner } from '@secagg/fixtures/signed-reads';
import { auditTranscript } from '@secagg/protocol';
import { type OpenedRound } from '@secagg/protocol/internal/core/result/audited-round';
import { publishedResult } from '@secagg/protocol/internal/core/result/published-result';
import { type Counts } from '@secagg/sandbox/report';
import { sum } from '@secagg/sandbox/statistics';
import { SecaggError } from '@secagg/schema';
import { GENERAL_TASK } from '@secagg/schema/internal/layout/general-task';
import { SCORES_PER_PAIR } from '@secagg/schema/internal/layout/select-scores';
import { HOUR_MS, MINUTE_MS } from '@secagg/schema/internal/time-units';
import { retryUntil } from '@secagg/testbed/crashes/fixture';
import { type Machine } from '../platform/machine';
import { createRecommendedFleet } from '../recommended-fleet';
import { type Stage } from '../stage';
import { deriveTruth, type FleetHistory, type NodeHistory } from './truth';

/** The gateways use `rare` so little that its sums stay encrypted. */
const MODELS = ['popular', 'rare'];
export const PERIOD_MS = 6 * HOUR_MS;
/** Every connected node polls the coordinator within this time. */
export const POLL_MS = 26_000;
/** How long a scheduled round waits for absent nodes. */
const ABSENCE_MS = 10 * MINUTE_MS;
const ROUND_LIMIT_MS = 20 * MINUTE_MS;
/** A round that can start does so after two skips: one to its time, and one over the wait for absent nodes. */
const MAX_SKIPS = 4;
const MAX_STANDARD_ERRORS = 6;
/** A gateway scores so few requests that a node above its limit also uses the scores of uncounted requests. */
const SCORE_INTERVAL = 15;
/** A simulated node does not listen on a loopback address, so it is not well without a token. */
const TOKEN = 'the-token-of-every-simulated-node';

export interface Member {
  readonly id: string;
  readonly machine: Machine;
  readonly client: RouterNodeClient;
  history: NodeHistory;
  /** How far the node's clock is ahead of the true time. */
  clockErrorMs: number;
  /** The batches that the running node has rejected since it last stored one. */
  rejectedBatches: number;
}

export class StatusFleet {
  readonly files: FleetFiles;
  readonly members: readonly Member[];
  readonly history: FleetHistory;
  /** The number of the last finished round. */
  latestRound = 0;
  readonly api: CoordinatorClient;

  /** @param skippedMs the time by which all clocks are ahead of the simulation's own clock */
  constructor(
    readonly stage: Stage,
    size: number,
    private skippedMs: number,
  ) {
    const nodes = Array.from({ length: size }, (_, index) => `node-${index}`);
    const { fleet, reader } = createRecommendedFleet(stage, { nodes, models: MODELS, nowMs: () => this.nowMs });
    this.files = fleet;
    const signRead = createReadSigner(fleet.authority.publicKey, reader);
    this.api = new CoordinatorClient({ url: stage.urlOf('coordinator'), signRead });
    const limit = fleet.view.policy.clusters[0].layout?.pairs?.max_requests ?? Infinity;
    this.history = { listedModels: MODELS, limit, rounds: [] };
    this.members = nodes.map((id) => ({
      id,
      machine: stage.machines.get(id) as Machine,
      client: new RouterNodeClient({ url: stage.urlOf(id), token: TOKEN, attempts: 1 }),
      history: { createdAtMs: this.nowMs, batches: [] },
      clockErrorMs: 0,
      rejectedBatches: 0,
    }));
  }

  get nowMs(): number {
    return Date.now() + this.skippedMs;
  }

  /** The number of rounds that have aborted since the last published one. */
  get abortedRounds(): number {
    return this.latestRound - (this.history.rounds.at(-1)?.round ?? 0);
  }

  async start(): Promise<void> {
    this.stage.chaos.calm();
    this.setClocks();
    for (const { id } of this.members) this.configureNode(id);
    await Promise.all([...this.stage.machines.values()].map((machine) => machine.start()));
    await pause(POLL_MS);
  }

  /** @param settings the changes to the default settings */
  async restartNode({ id, machine }: Member, settings?: object): Promise<void> {
    await machine.kill();
    this.configureNode(id, settings);
    await machine.start();
  }

  setClocks(): void {
    const { chaos } = this.stage;
    chaos.setClock('coordinator', this.skippedMs);
    for (const { id, clockErrorMs } of this.members) chaos.setClock(id, this.skippedMs + clockErrorMs);
  }

  /** Moves all clocks forward, because the polls of the idle hours would take minutes to simulate. */
  skip(durationMs: number): void {
    this.skippedMs += Math.max(0, durationMs);
    this.setClocks();
  }

  /** Renews the freshness statement, as the fleet's maintainer does. */
  async renewStatement(): Promise<void> {
    const { files } = this;
    await this.api.putFreshness(files.statement(files.documents, files.view.policy.freshness?.max_age_ms));
  }

  /** Sends one batch per model, unless the node is down. Like many gateways, it does not retry. */
  async report(member: Member, requestsByModel: Counts): Promise<void> {
    for (const [model, requests] of Object.entries(requestsByModel)) {
      if (member.machine.url === undefined) return;
      const rows = Array.from({ length: requests }, (_, index) => ({
        model,
        task: GENERAL_TASK,
        success: true,
        latency_s: 1,
        ...(index % SCORE_INTERVAL === 0 && { quality: 1 }),
      }));
      try {
        await member.client.postObservations(rows);
        member.history.batches.push({ model, requests, atMs: this.nowMs });
        member.rejectedBatches = 0;
      } catch (error) {
        if (!(error instanceof SecaggError && this.stage.chaos.hadFullDisk(member.id))) throw error;
        member.rejectedBatches += 1;
      }
    }
  }

  /** Returns undefined if the node is down. */
  async readStatus({ machine, client }: Member): Promise<RouterNodeStatus | undefined> {
    return machine.url === undefined ? undefined : client.status();
  }

  /** Waits until the coordinator's schedule has run the next round, and records the round if it was published. */
  async finishNextRound(): Promise<void> {
    const { api, files } = this;
    const round = this.latestRound + 1;
    await this.skipToRound(round);
    await retryUntil(`round ${round} to finish`, ROUND_LIMIT_MS, async () => {
      const status = await api.roundStatus(files.cluster, round, { waitMs: POLL_MS });
      return ['published', 'aborted'].find((phase) => phase === status?.phase);
    });
    const transcript = await retryUntil('the transcript', ROUND_LIMIT_MS, () => api.transcript(files.cluster, round));
    const audited = auditTranscript(files.authority.publicKey, transcript);
    this.stage.logProgress(`round ${round} was ${audited.kind}`);
    this.latestRound = round;
    if (audited.kind === 'opened') this.recordRound(audited);
  }

  /** Gives the schedule time to run the next round. Returns its participants, or undefined unless it was published. */
  async attemptNextRound(): Promise<readonly string[] | undefined> {
    for (let left = MAX_SKIPS; left > 0; left--) {
      if (!(await this.skipTowards(this.latestRound + 1))) continue;
      await this.finishNextRound();
      return this.abortedRounds === 0 ? this.history.rounds.at(-1)?.participants : undefined;
    }
    return undefined;
  }

  private configureNode(id: string, settings?: object): void {
    const tokenFile = this.files.write('token', TOKEN, 0o600);
    this.files.configureRouter(id, this.stage.urlOf('coordinator'), {
      tokenFile,
      scoresPerPair: SCORES_PER_PAIR,
      ...settings,
    });
  }

  private async skipToRound(round: number): Promise<void> {
    await retryUntil(
      `round ${round} to start`,
      ROUND_LIMIT_MS,
      async () => (await this.skipTowards(round)) || undefined,
    );
  }

  /** Returns true if the round has started. Otherwise, skips to the next time at which it may start. */
  private async skipTowards(round: number): Promise<boolean> {
    const [{ latest, next }] = (await this.api.overview()).clusters;
    if (latest && latest.round >= round) return true;
    const dueInMs = next === null ? 0 : Date.parse(next) - this.nowMs;
    // Stop early, so that the coordinator has seen every connected node when the round is due.
    this.skip((dueInMs > 0 ? dueInMs : ABSENCE_MS) - POLL_MS);
    await pause(POLL_MS + 2000);
    return false;
  }

  /** Also checks the truth itself against the published counts, as far as their noise allows. */
  private recordRound(audited: OpenedRound): void {
    const { round, start_ms: startMs = 0, round_time_ms: endMs } = audited.round.config;
    const { participants, withheld, signal } = publishedResult(audited);
    const closedKeys = withheld.filter(({ reason }) => reason === 'few_routers').map(({ key }) => key);
    const closedModels = MODELS.filter((model) => closedKeys.includes(`${model}:${GENERAL_TASK}`));
    this.history.rounds.push({ round, startMs, endMs, participants, closedModels });

    const periods = this.members.map(({ id, history }) => deriveTruth(this.history, id, history).periods.at(-1));
    const expected = sum(periods.map((period) => period?.outcomes.published ?? 0));
    const published = sum(Object.values(signal.reward_signals).map((pair) => pair.total_samples));
    if (Math.abs(published - expected) > MAX_STANDARD_ERRORS * (signal.noise_scale ?? 0))
      this.stage.fail(`expected round ${round} to publish about ${expected} requests, got ${published}`);
  }
}
