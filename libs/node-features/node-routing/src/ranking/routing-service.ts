/** Runs the routing pipeline with the node's clock, randomness, priors and aliases. */
import { createTextHmac } from '@secagg/crypto/internal/text-hmac';
import { aliasedKey } from '@secagg/gateway-formats/aliases';
import {
  type OutageFailures,
  type ParsedRequest,
  type Priors,
  type RouteAnswer,
  RoutingPipeline,
} from '@secagg/routing';
import { BillLedger } from '@secagg/routing/internal/cost/bill-ledger';
import { joinKey } from '@secagg/schema/internal/signal/key';
import { type PriorCache } from '../beliefs/prior-cache';
import { type RoutingHost } from '../host';
import { type RoutingFeedback } from '../reports/feedback';
import { TASKS } from '../tasks';
import { checkBills, checkCeiling, checkExcess, ScoreLimitDetector } from './ceiling-warnings';
import { RankingCoverage } from './ranking-coverage';
import { saveRegularly } from './regular-saving';
import { UsageService } from './usage-service';

const NO_PRIORS: Priors = new Map();
/** 96 bits make a collision within the affinity table negligible. */
const HASH_BYTES = 12;

/** Returns the model that comparisons recommend instead of a default model. */
export type FindRecommended = (defaultModel: string) => string | undefined;

export class RoutingService {
  readonly usage: UsageService;
  readonly coverage: RankingCoverage;
  readonly pipeline: RoutingPipeline;
  private readonly bills: BillLedger;
  private readonly scoreLimit = new ScoreLimitDetector();
  private readonly pendingRemovals: OutageFailures[] = [];

  constructor(
    private readonly node: RoutingHost,
    private readonly priors: PriorCache,
    private readonly findRecommended?: FindRecommended,
  ) {
    this.coverage = new RankingCoverage(node.now);
    // The key is never persisted, because the tables that it protects exist only in memory.
    const mac = createTextHmac(node.random(32));
    const hash = (text: string): string => mac(text, 'binary').slice(0, HASH_BYTES);
    const resolveModel = (model: string) => node.aliases.model(model);
    this.bills = new BillLedger({ hash, hashCaller: node.hashCaller, resolveModel });
    this.pipeline = new RoutingPipeline({
      hash,
      resolveModel,
      affinityTtlHours: node.config.affinityTtlHours,
      affinityEntries: node.config.affinityEntries,
      fleetAdvice: node.config.fleetAdvice,
      maxCostRatio: node.config.maxCostRatio,
      preview: node.config.preview,
      onOutageFailures: (failures) => this.scheduleRemoval(failures),
    });
    this.usage = new UsageService(node.jobs, node.now, node.tasks, this.pipeline.ceiling);
    node.warnings.addDetector(() => checkBills(this.bills.missing.listUnbilled(node.now())));
    if (!node.config.preview) node.warnings.addDetector(() => checkExcess(this.usage.report('day')));
  }

  async route(request: Parameters<RoutingPipeline['route']>[0]): Promise<RouteAnswer & { ranking_id?: string }> {
    const { aliases, now } = this.node;
    // Immediately after startup, only the candidates' priors are computed.
    const priors =
      this.findCurrentPriors(request.caller) ??
      (await this.priors.findPriors(
        request.candidates.map((model) => aliasedKey(aliases, joinKey(model, request.task))),
      ));
    const nowMs = now();
    const quote = this.bills.quote(request, (model) => priors.get(joinKey(aliases.model(model), request.task)), nowMs);
    const { draw: trial, createRankingId } = this.node.trial.draw(request);
    // A recommendation is private state, so it must not change the request from which the trial draws.
    const recommended = request.default_model && this.findRecommended?.(request.default_model);
    const context = { priors, nowMs, random: this.node.drawUniform, quote, trial, recommended };
    const { answer, isComparable, draw } = this.pipeline.decide(request, context, undefined);
    if (request.taken !== undefined) return answer;
    this.warnAboutCeiling(request);
    const comparison = isComparable ? this.usage.addComparable(draw) : undefined;
    this.coverage.addRanking();
    const rankingId = createRankingId(answer.best, comparison);
    const { isCompared } = quote.accept(rankingId, answer.best);
    this.usage.addDecision(answer, request.default_model, quote.defaultCost?.warmUsd, isCompared);
    return Object.assign(answer, { ranking_id: rankingId });
  }

  learn({ outcomes, answers, calls, scores, reports }: RoutingFeedback): void {
    const nowMs = this.node.now();
    const { current, callers } = this.priors;
    const findCallerPriors = (caller: string) =>
      current && callers.selectForReport(current, this.node.hashCaller(caller));
    const keyed = outcomes.map((outcome) =>
      outcome.failure && outcome.caller !== undefined
        ? { ...outcome, callerKey: this.node.hashCaller(outcome.caller) }
        : outcome,
    );
    this.pipeline.record(keyed, { priors: current?.index ?? NO_PRIORS, nowMs }, findCallerPriors);
    for (const answer of answers) this.pipeline.recordAnswer(answer, nowMs);
    for (const call of calls) {
      const bill = this.bills.settle(call, nowMs);
      if (bill) this.usage.addBill(bill);
    }
    this.usage.addScores(scores);
    this.coverage.addReports(reports);
  }

  /** Restores what the node has learned from bills, and then saves it until the signal aborts. */
  saveCosts(signal: AbortSignal): Promise<void> {
    const { jobs, tasks } = this.node;
    let saved: string | undefined;
    return saveRegularly(TASKS.costs, tasks, signal, async () => {
      if (saved === undefined) this.bills.profiles.restore((saved = (await jobs.loadCosts()) ?? '[]'));
      const text = this.bills.profiles.serialize();
      if (text !== saved) await jobs.saveCosts(text);
      saved = text;
    });
  }

  private warnAboutCeiling(request: ParsedRequest): void {
    const { maxCostRatio, scoredShare } = this.node.config;
    const warning = checkCeiling(request) ?? this.scoreLimit.check(request, maxCostRatio, scoredShare);
    if (warning) this.node.warnings.raise(warning);
  }

  private findCurrentPriors(caller: string | undefined): Priors | undefined {
    const { current, callers } = this.priors;
    if (!current || caller === undefined) return current?.index;
    return callers.selectForRanking(current, this.node.hashCaller(caller));
  }

  /** Combines the removals that one batch causes into one transaction, and retries it until it commits. */
  private scheduleRemoval(failures: readonly OutageFailures[]): void {
    this.pendingRemovals.push(...failures);
    void this.node.tasks.runUntilDone(TASKS.priors, () => this.removePending(), 'the failures of an outage');
  }

  private async removePending(): Promise<void> {
    const failures = [...this.pendingRemovals];
    if (failures.length === 0) return;
    await this.node.jobs.removeOutageFailures(failures);
    this.pendingRemovals.splice(0, failures.length);
    this.priors.changed();
  }
}
