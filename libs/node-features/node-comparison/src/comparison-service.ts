/** Connects the gateway's log, the advisor and the tester, and stores the advisor's state. */
import { pause } from '@secagg/coordinator-api/http/backoff';
import { Advisor } from '@secagg/comparison/advisor';
import { type LoggedBill } from '@secagg/comparison/logged-call';
import { computeCost } from '@secagg/comparison/prices';
import { type SkipReason } from '@secagg/comparison/skip-reasons';
import { type GatewayClient } from '@secagg/gateway-client';
import { type FeatureHost } from '@secagg/node-feature/main';
import { type Regression } from '@secagg/schema/internal/regression-report';
import { MINUTE_MS } from '@secagg/schema/internal/time-units';
import { type ComparisonSettings, type EnabledSettings } from './settings';
import { Tester } from './tester';
import { type ComparisonJobs, type LoggedCall } from './worker';
import { comparisonNotSaved } from './conditions';

const PLAN_INTERVAL_MS = 1000;
/** A kill forgets at most this much of the bill, which can only lower the budget. */
const SAVE_INTERVAL_MS = 5000;
const PRICE_INTERVAL_MS = { missing: 5000, known: 5 * MINUTE_MS };
const STOP_GRACE_MS = 3000;

const SAVE_TASK = {
  name: 'comparison_state',
  impact: 'no comparisons run',
  supersedes: [comparisonNotSaved.declaration.reason],
};

export type ComparisonHost<Settings = ComparisonSettings> = FeatureHost<Settings, ComparisonJobs>;

type Alarm = Pick<Regression, 'model' | 'measure'>;
export type RegressionSource = () => { readonly regressions: readonly Alarm[] } | undefined;

export class ComparisonService {
  readonly advisor: Advisor;
  readonly tester: Tester;
  /** The logged requests since the node started. */
  eligible = 0;
  readonly skipped: Partial<Record<SkipReason, number>> = {};
  /** The result of the latest request for prices, if there has been one. */
  priceCheck: { readonly problem: string | undefined } | undefined;
  private unsavedSinceMs: number | undefined;

  constructor(
    private readonly host: ComparisonHost<EnabledSettings>,
    private readonly gateway: GatewayClient,
    saved: string | undefined,
  ) {
    const { config, now, random } = host;
    const rules = {
      judge: config.compareJudge,
      candidates: [...new Set(config.compareCandidates)],
      goal: config.compareGoal,
      tolerance: config.compareTolerance,
      maxContradictions: config.compareMaxContradictions,
      budgetShare: config.compareBudgetShare,
      maxUsd: config.compareMaxUsd,
    };
    this.advisor = new Advisor(rules, now, saved);
    this.tester = new Tester({ advisor: this.advisor, gateway, now, random, save: () => this.save() });
  }

  /** Only counts and queues, because the gateway is waiting for its response. */
  addCalls(calls: readonly LoggedCall[]): void {
    for (const call of calls) {
      if (call.error) {
        this.advisor.addModelError(call.error.model, this.host.hashCaller(call.error.caller), this.host.drawUniform());
        this.unsavedSinceMs ??= performance.now();
      }
      const isBilled = this.addBill(call);
      const reason = call.skip ?? (isBilled ? undefined : 'unpriced');
      if (reason) this.skipped[reason] = (this.skipped[reason] ?? 0) + 1;
      else this.eligible += 1;
    }
    // These bills come last, because only allowed traffic opens an evaluation.
    for (const { excludedBill: bill } of calls)
      if (bill) this.advisor.addExcludedBill(bill.model, this.getCost(bill) ?? 0);
  }

  async run(signal: AbortSignal, getRegressions: RegressionSource): Promise<void> {
    await Promise.all([this.runTests(signal, getRegressions), this.followPrices(signal)]);
  }

  private getCost(bill: LoggedBill): number | undefined {
    const price = this.gateway.prices.get(bill.model);
    return bill.usd || (price && bill.inputTokens > 0 ? computeCost(price, bill) : undefined);
  }

  private addBill({ bill, sample, skip }: LoggedCall): boolean {
    const { advisor, host } = this;
    if (!bill) return false;
    const { model, calledAtMs } = bill;
    const usd = this.getCost(bill);
    if (usd === undefined) return false;
    const traffic = { ...bill, requests: 1, usd, isSkipped: skip !== undefined };
    const evaluation = advisor.addTraffic(model, traffic, calledAtMs, this.host.drawUniform());
    this.unsavedSinceMs ??= performance.now();
    if (sample) {
      const caller = host.hashCaller(sample.caller);
      advisor.addSample(evaluation, caller);
      this.tester.pool.add({ evaluation, served: model, usd, caller, addedAtMs: host.now() }, sample.json);
    }
    return true;
  }

  private async runTests(signal: AbortSignal, getRegressions: RegressionSource): Promise<void> {
    const { tester } = this;
    while (!signal.aborted) {
      if (getRegressions()?.regressions.some((alarm) => this.acceptNotice(alarm))) await this.save();
      tester.startTests();
      await Promise.race([...tester.running, sleep(PLAN_INTERVAL_MS, signal)]);
      if (performance.now() - (this.unsavedSinceMs ?? Infinity) > SAVE_INTERVAL_MS) await this.save();
    }
    // An interrupted call counts at its highest cost, so it is worth waiting briefly.
    const timer = setTimeout(() => void this.gateway.close(), STOP_GRACE_MS);
    await Promise.allSettled(tester.running);
    clearTimeout(timer);
    await this.gateway.close();
    await this.save();
  }

  /** A judge cannot assess latency, so such an alarm must not use up the notice. */
  private acceptNotice({ model, measure }: Alarm): boolean {
    const { advisor, host } = this;
    if (measure === 'latency') return false;
    const names = [...advisor.rules.candidates, ...advisor.listEvaluations().map(({ baseline }) => baseline)];
    const name = names.find((own) => host.aliases.model(own) === model && advisor.addNotice(own));
    if (name !== undefined) host.log.info({ model: name }, 'the fleet reports a regression; testing this model first');
    return name !== undefined;
  }

  private async followPrices(signal: AbortSignal): Promise<void> {
    const { advisor, gateway } = this;
    while (!signal.aborted) {
      this.priceCheck = { problem: await gateway.refreshPrices() };
      advisor.prices = gateway.prices;
      const { judge, candidates } = advisor.rules;
      const canTest = gateway.prices.has(judge) && candidates.some((model) => gateway.prices.has(model));
      await sleep(canTest ? PRICE_INTERVAL_MS.known : PRICE_INTERVAL_MS.missing, signal);
    }
  }

  private async save(): Promise<boolean> {
    this.unsavedSinceMs = undefined;
    const isSaved = await this.host.tasks.attempt(SAVE_TASK, () => this.host.jobs.saveState(this.advisor.serialize()));
    if (isSaved) return true;
    // Retry at the next interval, even if nothing else changes.
    this.unsavedSinceMs ??= performance.now();
    this.host.warnings.raise(comparisonNotSaved());
    return false;
  }
}

const sleep = (ms: number, signal: AbortSignal): Promise<void> => pause(ms, signal).catch(() => undefined);
