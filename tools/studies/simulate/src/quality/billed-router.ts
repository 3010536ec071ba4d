/** A simulated node with a spending ceiling. Each decision depends on all earlier bills, so there are no shortcuts. */
import { type PublishedPriors } from '@secagg/priors';
import { type ParsedRequest, type Priors, RoutingPipeline } from '@secagg/routing';
import { BillLedger } from '@secagg/routing/internal/cost/bill-ledger';
import { joinKey } from '@secagg/schema/internal/signal/key';
import { type Uniform } from '@secagg/test-support/random';
import { type FleetSettings } from './fleet-settings';
import { type Prompt } from '@secagg/sandbox/quality/workload';

/** A node's knowledge during one period. */
export interface Period {
  /** The fields that all requests share. */
  readonly request: ParsedRequest;
  readonly priors: Priors;
  readonly published: PublishedPriors | undefined;
}

export interface Routed {
  readonly model: string;
  readonly isScored: boolean;
  /** The coin of a trial request, which is uniform over the scored requests. */
  readonly trialCoin?: number | undefined;
}

const identity = (text: string): string => text;

export class BilledRouter {
  private readonly bills = new BillLedger({ hash: identity, hashCaller: identity, resolveModel: identity });
  private readonly pipeline: RoutingPipeline;
  private readonly answersByKey = new Map<string, number>();

  /** @param findModel returns the position of a model in the lists of a prompt */
  constructor(
    private readonly settings: Pick<FleetSettings, 'scoredShare' | 'fleetAdvice' | 'maxCostRatio'>,
    private readonly findModel: (name: string) => number,
    private readonly random: Uniform,
  ) {
    const { scoredShare, fleetAdvice, maxCostRatio } = settings;
    this.pipeline = new RoutingPipeline({ hash: identity, scoredShare, fleetAdvice, maxCostRatio });
  }

  /** Ranks a request, and reports its bill. */
  serve(prompt: Prompt, { request: shared, priors, published }: Period, nowMs: number): Routed {
    const { task, inputTokens: input } = prompt;
    const request = Object.assign(shared, { task, input_tokens: input, can_score: true });
    const quote = this.bills.quote(request, (name) => priors.get(joinKey(name, task)), nowMs);
    const context = { priors, nowMs, random: this.random, quote };
    const { answer, trialCoin } = this.pipeline.decide(request, context, published);
    const { best: model, score_requested: isScored } = answer;
    const at = this.findModel(model);
    // Only one request is in flight, so all rankings can share an id.
    const rankingId = 'latest';
    quote.accept(rankingId, model);
    const usage = { input, output: prompt.outputTokens[at], cacheRead: 0, cacheWrite: 0 };
    const bill = this.bills.settle({ kind: 'answer', rankingId, model, costUsd: prompt.costUsd[at], usage }, nowMs);
    if (bill) this.pipeline.ceiling?.settle(bill, nowMs);
    this.learnLength(joinKey(model, task), priors, usage.output);
    return { model, isScored, trialCoin: trialCoin && trialCoin / this.settings.scoredShare };
  }

  /**
   * A node recomputes its priors within seconds, but the study only once per period. The ceiling compares models by the
   * length of their answers, so the study updates that estimate in between.
   */
  private learnLength(key: string, priors: Priors, tokens: number): void {
    const count = (this.answersByKey.get(key) ?? 0) + 1;
    this.answersByKey.set(key, count);
    const prior = priors.get(key);
    for (const estimates of [prior, prior?.own])
      if (estimates?.output_tokens !== undefined) estimates.output_tokens += (tokens - estimates.output_tokens) / count;
  }
}
