/** Simulates gateways that route, score and learn for a number of rounds, and measures the policy that results. */
import { type PublishedPriors, type RoundEvidence } from '@secagg/priors';
import { drawIndex, tabulateTrial, TRIAL_FRACTION } from '@secagg/priors/internal/trial/draw';
import { limitTrialModels } from '@secagg/priors/internal/trial/limits';
import { computePublishedPriors } from '@secagg/priors/internal/trial/published-priors';
import { type ParsedRequest } from '@secagg/routing';
import { DEFAULT_ROUND_PLAN, DEFAULT_TASKS } from '@secagg/schema/internal/layout/round-defaults';
import { joinKey } from '@secagg/schema/internal/signal/key';
import { type Uniform } from '@secagg/test-support/random';
import { BilledRouter, type Period, type Routed } from './billed-router';
import { type RunRound } from './drawn-rounds';
import { type FleetSettings } from './fleet-settings';
import { BatchBuilder, type Outcome, type RequestBatch } from './request-batch';
import { Knowledge, PRIOR_OPTIONS, StudyRouter } from './study-router';
import { TrafficMeter, type TrafficResult } from './traffic-meter';
import { createRequest, type PolicyResult, type Prompt, Tally, type Workload } from '@secagg/sandbox/quality/workload';

export const START_MS = Date.UTC(2026, 0, 1);
/** The study advances in periods of six hours. Nodes recompute their priors once per period. */
export const PERIOD_MS = DEFAULT_ROUND_PLAN.periodMs;
const SUCCESS_RATE = 0.99;

/** How routers learn from each other: not at all, from all requests in plaintext, or through rounds. */
export type Sharing = 'local' | 'pooled' | RunRound;

/** Routes the prompt at an index of the traffic, for the router with an id. */
type RouteTraffic = (id: number, index: number) => Routed;

export interface FleetResult extends PolicyResult {
  /** The share of test prompts that each model receives after the last round. Only with a ceiling are some scored. */
  readonly shares: Readonly<Record<string, number>>;
  /** The net result of the routers' own traffic in each period, while they were learning. */
  readonly net_by_round: readonly number[];
  /** That traffic in all periods, compared with the default model. */
  readonly traffic: TrafficResult;
}

export function runFleet(workload: Workload, settings: FleetSettings, sharing: Sharing, random: Uniform): FleetResult {
  const simulation = new RoutingSimulation(workload, settings, sharing, random);
  const netByRound = Array.from({ length: settings.rounds }, () => simulation.runPeriod().net);
  return { ...simulation.measure(), net_by_round: netByRound, traffic: simulation.meter.summarise(settings.answerUsd) };
}

class RoutingSimulation {
  readonly meter: TrafficMeter;
  private period = 0;
  /** The routers that have a spending ceiling, by id. Their state lasts from one period to the next. */
  private readonly billed: BilledRouter[] = [];
  /** One entry for each tracked router, or a single entry if they pool their requests. */
  private readonly knowledge: Knowledge[];
  private readonly positions: ReadonlyMap<string, number>;
  private readonly rounds: RoundEvidence[] = [];
  /** Undefined if there are no rounds, and therefore no trial. */
  private published: PublishedPriors | undefined;
  /** The trial requests of each honest router that wait for the next round. */
  private waiting: BatchBuilder[] = [];

  constructor(
    private readonly workload: Workload,
    private readonly settings: FleetSettings,
    private readonly sharing: Sharing,
    private readonly random: Uniform,
  ) {
    const length = sharing === 'pooled' ? 1 : Math.min(settings.routers, settings.trackedRouters);
    this.knowledge = Array.from({ length }, () => new Knowledge());
    this.positions = new Map(workload.models.map(({ name }, i) => [name, i]));
    this.meter = new TrafficMeter(this.findModel(settings.defaultModel));
    if (typeof sharing === 'function') this.published = computePublishedPriors([], PRIOR_OPTIONS);
  }

  runPeriod(): PolicyResult {
    const { sharing, knowledge, published } = this;
    const { malicious } = this.settings;
    const tally = new Tally();
    const routers = this.listPeriods().map((period) => this.createTrafficRouter(period));
    const honest = this.settings.routers - (malicious?.routers ?? 0);
    const batches = Array.from({ length: sharing === 'pooled' ? honest : routers.length }, (_, i) =>
      this.serveRequests(i, routers[i % routers.length], tally),
    );
    if (published) this.serveUntracked(honest, published);
    const falseReports = malicious ? new Array<RequestBatch>(malicious.routers).fill(malicious.reports) : [];
    const requestsMs = this.nowMs + PERIOD_MS / 2;
    if (sharing === 'pooled') knowledge[0].addRequests([...batches, ...falseReports].flat(), requestsMs);
    else knowledge.forEach((node, i) => node.addRequests(batches[i], requestsMs));
    const keys = this.listKeys();
    this.period += 1;
    if (typeof sharing === 'function') {
      const contributions = Array.from({ length: honest }, (_, i) => this.waiting[i]?.build() ?? []);
      this.publishRound(sharing(keys, [...contributions, ...falseReports]));
    }
    return tally.summarise(this.settings.answerUsd);
  }

  /** Routes the test prompts through every tracked router. The result includes the scored requests, which may explore. */
  measure(): PolicyResult & Pick<FleetResult, 'shares'> {
    const { test, models } = this.workload;
    const { scoredShare, answerUsd, maxCostRatio } = this.settings;
    const periods = this.listPeriods();
    const tally = new Tally();
    const shares = Object.fromEntries(models.map(({ name }) => [name, 0]));
    const add = (prompt: Prompt, model: string, weight: number): void => {
      tally.add(prompt, this.findModel(model), weight / periods.length);
      shares[model] += 1 / (periods.length * test.length);
    };
    if (maxCostRatio === undefined) {
      const routers = periods.map((period) => new StudyRouter(period, this.random, this.settings.fleetAdvice));
      for (const router of routers)
        router.routeUnscored(test).forEach((model, i) => add(test[i], model, 1 - scoredShare));
      test.forEach((prompt, i) =>
        tally.add(prompt, this.findModel(routers[i % routers.length].route(prompt, true).model), scoredShare),
      );
    } else
      for (const [id, period] of periods.entries()) {
        // The ceiling adapts to recent requests, so the prompts must not arrive sorted by their source.
        const shuffled = test.map((prompt) => ({ prompt, key: this.random() })).sort((a, b) => a.key - b.key);
        for (const { prompt } of shuffled) add(prompt, this.useBilled(id).serve(prompt, period, this.nowMs).model, 1);
      }
    return { ...tally.summarise(answerUsd), shares };
  }

  private get nowMs(): number {
    return START_MS + this.period * PERIOD_MS;
  }

  private listModels(): Workload['models'] {
    const { newModel } = this.settings;
    return this.workload.models.filter(({ name }) => name !== newModel?.name || this.period >= newModel.afterRounds);
  }

  private findModel(name: string): number {
    return this.positions.get(name) as number;
  }

  private listKeys(): string[] {
    const tasks = new Set([...DEFAULT_TASKS, ...this.workload.traffic.map(({ task }) => task)]);
    return this.listModels()
      .flatMap(({ name }) => [...tasks].map((task) => joinKey(name, task)))
      .sort();
  }

  private createRequest(): ParsedRequest {
    const { defaultModel, prefer, answerUsd, sendsAnswerUsd } = this.settings;
    const request = createRequest(this.listModels(), defaultModel, prefer);
    return sendsAnswerUsd ? { ...request, answer_usd: answerUsd } : request;
  }

  private listPeriods(): Period[] {
    const request = this.createRequest();
    const { published } = this;
    return this.knowledge.map((knowledge) => ({ request, priors: knowledge.computePriors(this.nowMs), published }));
  }

  private useBilled(id: number): BilledRouter {
    return (this.billed[id] ??= new BilledRouter(this.settings, (name) => this.findModel(name), this.random));
  }

  private createTrafficRouter(period: Period): RouteTraffic {
    const { traffic } = this.workload;
    if (this.settings.maxCostRatio !== undefined)
      return (id, index) => this.useBilled(id).serve(traffic[index], period, this.nowMs);
    const router = new StudyRouter(period, this.random, this.settings.fleetAdvice);
    const choices = router.routeUnscored(traffic);
    return (_id, index) =>
      this.random() < this.settings.scoredShare
        ? router.route(traffic[index], true)
        : { model: choices[index], isScored: false };
  }

  private serveRequests(id: number, route: RouteTraffic, tally: Tally): RequestBatch {
    const { random, settings, workload } = this;
    if (id === 0 && this.period < (settings.firstRouterJoinsAfter ?? 0)) return [];
    const batch = new BatchBuilder(workload.models);
    for (let i = 0; i < settings.requests; i++) {
      const index = Math.floor(random() * workload.traffic.length);
      const prompt = workload.traffic[index];
      const { model, isScored, trialCoin } = route(id, index);
      const at = this.findModel(model);
      this.meter.add(prompt, at, id);
      tally.add(prompt, at);
      settings.onRequest?.(prompt, at, id, this.period);
      const outcome = this.drawOutcome(isScored ? prompt.correct[at] : undefined);
      batch.add(prompt, at, outcome);
      if (trialCoin !== undefined) this.contribute(id, prompt, at, outcome);
    }
    return batch.build();
  }

  /** Only trial requests enter a round, so the other requests of these routers need not be simulated. */
  private serveUntracked(honest: number, published: PublishedPriors): void {
    const { random, settings, workload } = this;
    const request = this.createRequest();
    const { maxCostRatio, scoredShare } = settings;
    const allowed =
      maxCostRatio === undefined ? undefined : limitTrialModels(request, maxCostRatio, TRIAL_FRACTION * scoredShare);
    const tables = new Map<string, readonly number[]>();
    for (let id = this.knowledge.length; id < honest; id++)
      for (let i = 0; i < settings.requests; i++) {
        if (random() >= scoredShare) continue;
        const prompt = workload.traffic[Math.floor(random() * workload.traffic.length)];
        // This is the same draw as in `StudyRouter.route`. It depends only on published rounds, and needs no priors.
        if (random() >= TRIAL_FRACTION) continue;
        const table =
          tables.get(prompt.task) ?? tabulateTrial({ ...request, task: prompt.task }, published, undefined, allowed);
        tables.set(prompt.task, table);
        const at = this.findModel(request.candidates[drawIndex(table, random)]);
        this.contribute(id, prompt, at, this.drawOutcome(prompt.correct[at]));
      }
  }

  private contribute(id: number, prompt: Prompt, model: number, outcome: Outcome): void {
    (this.waiting[id] ??= new BatchBuilder(this.workload.models)).add(prompt, model, outcome);
  }

  private publishRound({ layout, sums, noiseVariance, vectors }: ReturnType<RunRound>): void {
    const round = { cluster: 'study', round: this.rounds.length + 1, timeMs: this.nowMs, participants: vectors.length };
    const source = { kind: 'sums', layout, sums, noiseVariance } as const;
    this.rounds.push({ ...round, source });
    this.knowledge.forEach(({ rounds }, i) => rounds.push({ ...round, source: { ...source, own: vectors[i] } }));
    this.published = computePublishedPriors(this.rounds, PRIOR_OPTIONS);
    this.waiting = [];
  }

  /** @param verdict undefined if the answer is not scored */
  private drawOutcome(verdict: number | undefined): Outcome {
    if (this.random() >= SUCCESS_RATE) return 'failed';
    if (verdict === undefined) return 'unscored';
    return this.random() < this.settings.wrongScores ? 1 - verdict : verdict;
  }
}
