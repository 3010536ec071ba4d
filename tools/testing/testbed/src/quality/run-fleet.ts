/** Simulates gateways that route, score and learn for a number of rounds, and measures the policy that results. */
import { type Preference, routeRequestSchema } from '@secagg/routing';
import { DEFAULT_ROUND_PLAN, DEFAULT_TASKS, joinKey } from '@secagg/schema';
import { type Uniform } from '../random';
import { type RunRound } from './drawn-rounds';
import { BatchBuilder, type RequestBatch } from './request-batch';
import { Knowledge, StudyRouter } from './study-router';
import { type PolicyResult, Tally, type Workload } from './workload';

const START_MS = Date.UTC(2026, 0, 1);
const SUCCESS_RATE = 0.99;

export interface FleetSettings {
  readonly routers: number;
  /**
   * The number of routers that compute their own priors and are measured. To save time, each of the others routes its
   * requests with the priors of one of these.
   */
  readonly trackedRouters: number;
  readonly rounds: number;
  /** Requests per router and round. */
  readonly requests: number;
  /** The share of requests whose answer is scored. */
  readonly scoredShare: number;
  /** The share of scores that are inverted. */
  readonly wrongScores: number;
  readonly defaultModel: string;
  readonly prefer?: Preference | undefined;
  /** The value of a correct answer, for `net`. Routers do not know it. */
  readonly answerUsd: number;
  /** This many of the routers that are not tracked send `reports` to every round, instead of their requests. */
  readonly malicious?: { readonly routers: number; readonly reports: RequestBatch } | undefined;
  /** A model that joins the catalogue and the candidates only after some rounds. */
  readonly newModel?: { readonly name: string; readonly afterRounds: number } | undefined;
}

/** How routers learn from each other: not at all, from all requests in plaintext, or through rounds. */
export type Sharing = 'local' | 'pooled' | RunRound;

export interface FleetResult extends PolicyResult {
  /** The share of unscored test prompts that each model receives after the last round. */
  readonly shares: Readonly<Record<string, number>>;
  /** The net result of the routers' own traffic in each round, while they were learning. */
  readonly net_by_round: readonly number[];
}

export function runFleet(workload: Workload, settings: FleetSettings, sharing: Sharing, random: Uniform): FleetResult {
  const fleet = new Fleet(workload, settings, sharing, random);
  const netByRound = Array.from({ length: settings.rounds }, () => fleet.runRound().net);
  return { ...fleet.measure(), net_by_round: netByRound };
}

class Fleet {
  private round = 0;
  /** One entry for each tracked router, or a single entry if they pool their requests. */
  private readonly knowledge: Knowledge[];
  private readonly positions: ReadonlyMap<string, number>;

  constructor(
    private readonly workload: Workload,
    private readonly settings: FleetSettings,
    private readonly sharing: Sharing,
    private readonly random: Uniform,
  ) {
    const length = sharing === 'pooled' ? 1 : Math.min(settings.routers, settings.trackedRouters);
    this.knowledge = Array.from({ length }, () => new Knowledge());
    this.positions = new Map(workload.models.map(({ name }, i) => [name, i]));
  }

  runRound(): PolicyResult {
    const { sharing, knowledge } = this;
    const tally = new Tally();
    const routers = this.createRouters();
    const choices = routers.map((router) => router.routeUnscored(this.workload.traffic));
    // Without sharing, the other routers have no effect on the tracked routers.
    const length = sharing === 'local' ? routers.length : this.settings.routers;
    const { malicious } = this.settings;
    const byRouter = Array.from({ length }, (_, i) =>
      malicious && i >= this.settings.routers - malicious.routers
        ? malicious.reports
        : this.serveRequests(routers[i % routers.length], choices[i % routers.length], tally),
    );
    const tasks = new Set([...DEFAULT_TASKS, ...this.workload.traffic.map(({ task }) => task)]);
    const keys = this.listModels().flatMap(({ name }) => [...tasks].map((task) => joinKey(name, task)));
    const requestsMs = this.nowMs + DEFAULT_ROUND_PLAN.intervalMs / 2;
    this.round += 1;
    if (sharing === 'pooled') knowledge[0].addRequests(byRouter.flat(), requestsMs);
    else knowledge.forEach((node, i) => node.addRequests(byRouter[i], requestsMs));
    if (typeof sharing === 'function') {
      const { layout, sums, noiseVariance, vectors } = sharing(keys.sort(), byRouter);
      const round = { cluster: 'study', round: this.round, timeMs: this.nowMs, participants: byRouter.length };
      for (const [i, { rounds }] of knowledge.entries())
        rounds.push({ ...round, source: { kind: 'sums', layout, sums, noiseVariance, own: vectors[i] } });
    }
    return tally.summarise(this.settings.answerUsd);
  }

  /** Routes the test prompts through every tracked router. The result includes the scored requests, which may explore. */
  measure(): Omit<FleetResult, 'net_by_round'> {
    const { test, models } = this.workload;
    const { scoredShare, answerUsd } = this.settings;
    const routers = this.createRouters();
    const tally = new Tally();
    const shares = Object.fromEntries(models.map(({ name }) => [name, 0]));
    for (const router of routers)
      router.routeUnscored(test).forEach((model, i) => {
        tally.add(test[i], this.findModel(model), (1 - scoredShare) / routers.length);
        shares[model] += 1 / (routers.length * test.length);
      });
    test.forEach((prompt, i) =>
      tally.add(prompt, this.findModel(routers[i % routers.length].routeScored(prompt)), scoredShare),
    );
    return { ...tally.summarise(answerUsd), shares };
  }

  private get nowMs(): number {
    return START_MS + this.round * DEFAULT_ROUND_PLAN.intervalMs;
  }

  private listModels(): Workload['models'] {
    const { newModel } = this.settings;
    return this.workload.models.filter(({ name }) => name !== newModel?.name || this.round >= newModel.afterRounds);
  }

  private findModel(name: string): number {
    return this.positions.get(name) as number;
  }

  private createRouters(): StudyRouter[] {
    const { defaultModel, prefer } = this.settings;
    const models = this.listModels();
    const request = routeRequestSchema.parse({
      task: 'general',
      candidates: models.map(({ name }) => name),
      prices: Object.fromEntries(models.map(({ name, price }) => [name, price])),
      default_model: defaultModel,
      prefer,
    });
    return this.knowledge.map(
      (knowledge) => new StudyRouter(request, knowledge.computePriors(this.nowMs), this.random),
    );
  }

  /** @param choices the model for each prompt of the traffic if the request is not scored */
  private serveRequests(router: StudyRouter, choices: readonly string[], tally: Tally): RequestBatch {
    const { random, settings, workload } = this;
    const batch = new BatchBuilder(workload.models);
    for (let i = 0; i < settings.requests; i++) {
      const index = Math.floor(random() * workload.traffic.length);
      const prompt = workload.traffic[index];
      const isScored = random() < settings.scoredShare;
      const model = isScored ? router.routeScored(prompt) : choices[index];
      const at = this.findModel(model);
      tally.add(prompt, at);
      const outcome = random() >= SUCCESS_RATE ? 'failed' : isScored ? this.judge(prompt.correct[at]) : 'unscored';
      batch.add(prompt, at, outcome);
    }
    return batch.build();
  }

  private judge(correct: number): number {
    return this.random() < this.settings.wrongScores ? 1 - correct : correct;
  }
}
