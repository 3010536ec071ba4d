/** Runs an embedded coordinator and its nodes with a test-controlled clock, and generates daily traffic. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CoordinatorClient, RouterNodeClient } from '@secagg/client';
import { rhoToBudgetUnits } from '@secagg/dp-noise';
import { clusterTerms, type Identity } from '@secagg/protocol';
import { type RewardObservation, signedMessage } from '@secagg/schema';
import { TrialFleetDirectory } from '@secagg/sandbox/fleet';
import { addRecommendedMinimum, createPairLayout, RECOMMENDED_FLEET_TERMS } from '@secagg/sandbox/recommended';
import { DAY_MS } from '@secagg/schema/internal';
import { eventually } from '@secagg/test-support/wait';
import { freePort } from '@secagg/test-support/ports';
import { HELD_SLOT, HeldRound } from '@secagg/testbed/held-round';
import { ShiftedClock } from '@secagg/testbed/shifted-clock';
import { type App, type Running, Services } from '../../support/services';

/** A generous timeout for heavily loaded machines. */
export const CALL_OPTIONS = { timeoutMs: 60_000 };

const MODELS = { 'atlas-mini': 0.78, 'atlas-pro': 0.93, 'open-70b': 0.84 };
const USD_PER_TOKEN = { 'atlas-mini': 0.15e-6, 'atlas-pro': 2.5e-6, 'open-70b': 0.6e-6 };
const TASKS = { general: 0, writing: 0.06 };
const REQUESTS = 600;
const GOLDEN_RATIO = 0.618034;
const ROUND_RHO = 0.05;
/** The budget covers more rounds than fit in the window. */
const BUDGETED_ROUNDS = 40;
/** Duration of a round with a missing router. Other rounds close as soon as all routers have contributed. */
export const ROUND_MS = 30 * 60_000;

export class DashboardFleet extends TrialFleetDirectory {
  /** The login token for the coordinator and all nodes. */
  readonly token: string;
  private readonly services = new Services();
  private readonly running = new Map<string, Running>();
  /** The clock of the test and of every service. */
  readonly clock = ShiftedClock.install();

  readonly routers = ['router-0', 'router-1', 'router-2', 'router-3'];
  private readonly operator: Identity;
  private coordinatorUrl = '';

  /**
   * Signs the recommended policy without periods, because a test needs a round to start without enough routers.
   * @param pairs overrides the signed pairs
   */
  constructor(pairs: Partial<Parameters<typeof createPairLayout>[0]> = {}) {
    super({ name: 'north', folder: mkdtempSync(join(tmpdir(), 'secagg-page-')), lifetimeMs: 90 * DAY_MS });
    this.enrol('coordinator', ['coordinator']);
    this.token = this.writeLogin('alice', 'operator');
    this.write('token', this.token, 0o600);
    this.operator = this.certify('alice', ['operator']);
    for (const id of this.routers) {
      this.enrol(id, ['committee', 'router']);
      this.writeStoreKey(id);
    }
    const layout = createPairLayout({ models: Object.keys(MODELS), tasks: Object.keys(TASKS), ...pairs });
    const quorum = { nodes: 4, threshold: 2, minParticipants: 3, colluders: 1, rho: ROUND_RHO };
    this.signDocuments({
      ...RECOMMENDED_FLEET_TERMS,
      clusters: [
        clusterTerms(this.cluster, {
          privacy_units: ['request'],
          layout: addRecommendedMinimum(layout, quorum)?.layout ?? layout,
          min_participants_per_group: 3,
          min_assumed_colluders: 1,
          max_round_rho_units: rhoToBudgetUnits(ROUND_RHO),
          budget_rho_units: rhoToBudgetUnits(BUDGETED_ROUNDS * ROUND_RHO),
        }),
      ],
      committee: { candidates: this.routers as never, size: 4, threshold: 2, max_epoch_ms: 30 * DAY_MS },
    });
    this.writeDocuments();
  }

  async startCoordinator(tasks = Object.keys(TASKS)): Promise<string> {
    this.coordinatorUrl = await this.serve('coordinator', 'coordinator', {
      policyFile: this.at('policy.cbor'),
      rosterFile: this.at('roster.cbor'),
      loginsFile: this.at('logins'),
      epochLifetimeMs: 30 * DAY_MS,
      clusters: [
        {
          cluster: this.cluster,
          models: Object.keys(MODELS),
          tasks,
          maxRequestsPerRouter: 4000,
          minParticipantsPerGroup: 3,
          maxParticipants: 4,
          privacy: { rho: ROUND_RHO },
          durationMs: ROUND_MS,
          trigger: { kind: 'interval', everyMs: DAY_MS, maxSkippedIntervals: 0, spreadBudget: false },
        },
      ],
    });
    return this.coordinatorUrl;
  }

  async startRouter(id: string): Promise<string> {
    const url = await this.serve(id, 'router-node', {
      cluster: this.cluster,
      clusterName: 'europe',
      coordinatorUrl: this.coordinatorUrl,
      // The first node has a parent that is unreachable.
      ...(id === this.routers[0] && { parentUrl: `http://127.0.0.1:${await freePort()}`, parentKey: '00'.repeat(32) }),
      storeKeyFile: this.storeKeyFile(id),
      tokenFile: this.at('token'),
      budgetRho: BUDGETED_ROUNDS * ROUND_RHO,
      pollWaitMs: 2000,
      retryMaxMs: 1000,
      // The savings report needs many scores.
      scoredShare: 0.6,
    });
    // Until the node has its first priors, a page would log their status 503 as a console error.
    const headers = { authorization: `Bearer ${this.token}` };
    await eventually('the first priors', async () => (await fetch(`${url}/v1/priors`, { headers })).ok);
    return url;
  }

  /** Returns a login link like the one that `secagg login link` prints. */
  loginLink(): string {
    const signed = signedMessage.encode(this.request(this.operator, { action: 'log-in' }));
    return `${this.coordinatorUrl}/dashboard/#login=${Buffer.from(signed).toString('base64url')}`;
  }

  /** Reports one day of gateway traffic to a node. */
  async report(url: string, day: number, rows = generateTraffic(day)): Promise<void> {
    const client = new RouterNodeClient({ url, token: this.token });
    await client.postObservations(rows, CALL_OPTIONS);
    await client.close();
  }

  /** Reports a task that only one model has served. */
  async reportRareTask(url: string): Promise<void> {
    const client = new RouterNodeClient({ url, token: this.token });
    const row = { model: 'atlas-mini', task: 'poetry', success: true, latency_s: 1 };
    await client.postObservations(
      Array.from({ length: 30 }, () => row),
      CALL_OPTIONS,
    );
    await client.close();
  }

  /** Reports scored requests, in which a cheap model is good at one task, and waits until the priors include them. */
  async reportScores(url: string): Promise<void> {
    const client = new RouterNodeClient({ url, token: this.token });
    const scored = generateTraffic(0).map((row, i) => ({ ...row, success: true, quality: scoreAnswer(row, i) }));
    await client.postObservations(scored, CALL_OPTIONS);
    await eventually('the scores are in the priors', async () => {
      const { ranking } = await client.rank(
        { task: 'general', candidates: ['atlas-pro'], taken: 'atlas-pro' },
        CALL_OPTIONS,
      );
      return ranking[0].quality !== null;
    });
    await client.close();
  }

  /** Routes requests with prices, and with the most expensive model as the default. */
  async route(url: string, count: number, isReported = false): Promise<void> {
    const client = new RouterNodeClient({ url, token: this.token });
    const prices = Object.fromEntries(
      Object.entries(USD_PER_TOKEN).map(([model, usd]) => [
        model,
        { input_usd_per_token: usd, output_usd_per_token: 4 * usd },
      ]),
    );
    const request = { candidates: Object.keys(MODELS), default_model: 'atlas-pro', prices, can_score: true };
    const rows: RewardObservation[] = [];
    for (let i = 0; i < count; i++) {
      const task = i % 3 === 0 ? 'writing' : 'general';
      // The first requests measure the default model on both tasks, so that every request is compared.
      const candidates = i < 15 ? [request.default_model] : request.candidates;
      const answer = await client.rank({ ...request, task, candidates }, CALL_OPTIONS);
      const row = { model: answer.best, task, success: true, latency_s: 1, ranking_id: answer.ranking_id };
      const quality = answer.score_requested ? scoreAnswer(row, i) : undefined;
      rows.push({ ...row, quality, cost_usd: answer.ranking[0].expected_cost_usd ?? undefined });
    }
    if (isReported) await client.postObservations(rows, CALL_OPTIONS);
    await client.close();
  }

  /** Routes a request, reports that the chosen model fails, and routes another. Returns the failing model. */
  async simulateOutage(url: string): Promise<string> {
    const client = new RouterNodeClient({ url, token: this.token });
    const traffic = generateTraffic(0);
    const request = { task: traffic[0].task, candidates: [...new Set(traffic.map(({ model }) => model))] };
    const { best } = await client.rank(request, CALL_OPTIONS);
    const failure = { model: best, task: request.task, success: false, latency_s: 0 };
    await client.postObservations(
      Array.from({ length: 12 }, () => failure),
      CALL_OPTIONS,
    );
    await client.rank(request, CALL_OPTIONS);
    await client.close();
    return best;
  }

  /** Waits until the coordinator has scheduled a round, and lets these nodes publish it. */
  async finishRound(number: number, routers: readonly string[]): Promise<void> {
    const client = new CoordinatorClient({ url: this.coordinatorUrl, token: this.token });
    const nodes = routers.map((url) => new RouterNodeClient({ url, token: this.token, ...CALL_OPTIONS }));
    const round = await HeldRound.waitForAnnouncement(this.clock, client, this.cluster, number - 1);
    const status = await round.finish(nodes);
    await Promise.all([client, ...nodes].map((item) => item.close()));
    expect(status).toMatchObject({ round: number, phase: 'published' });
  }

  async stopService(id: string): Promise<void> {
    await this.running.get(id)?.stop();
  }

  async stop(): Promise<void> {
    await this.services.close();
    this.clock.uninstall();
    rmSync(this.folder, { recursive: true, force: true });
  }

  private async serve(id: string, app: App, settings: object): Promise<string> {
    const service = await this.services.embed(
      app,
      this.configure(id, settings),
      app === 'router-node' ? HELD_SLOT : {},
    );
    this.running.set(id, service);
    return service.url;
  }
}

function scoreAnswer({ model, task }: Pick<RewardObservation, 'model' | 'task'>, i: number): number {
  const rate = model === 'atlas-pro' ? 0.86 : model === 'open-70b' && task === 'general' ? 0.93 : 0.6;
  // The scores vary little, so that a few hundred give a margin that is narrow enough for the page to show.
  return rate + 0.1 * (((i * GOLDEN_RATIO) % 1) - 0.5);
}

/** Generates one day of requests for every model and task. `open-70b` improves each day. */
const generateTraffic = (day: number): RewardObservation[] =>
  Object.entries(MODELS).flatMap(([model, skill]) =>
    Object.entries(TASKS).flatMap(([task, hardness]) => {
      const rate = skill - hardness + (model === 'open-70b' ? 0.015 * day : 0);
      return Array.from({ length: REQUESTS }, (_, i) => ({
        model,
        task,
        // Spread successes evenly so that any slice of the requests has about the same success rate.
        success: (i * GOLDEN_RATIO) % 1 < rate,
        latency_s: 0.4 + skill + (i % 10) / 10,
        cost_usd: 0.002 * skill ** 4,
        tokens: 900,
      }));
    }),
  );
