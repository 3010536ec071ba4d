/**
 * Maintains an evaluation for each model in a gateway's traffic, and plans the tests. The node and the study both use
 * it.
 *
 * Tests have three sources, in order of priority: monitoring of a recommended model, a notice of a fleet's alarm
 * (`notice.ts`), and the search for a better model (`search.ts`). If traffic moves to a recommended model, it stays in
 * the evaluation of its former baseline, so that monitoring can advise switching back.
 */
import { DAY_MS } from '@secagg/schema/internal/time-units';
import {
  type AdvisorState,
  ageState,
  createLiveEvaluation,
  createState,
  HALF_LIFE_DAYS,
  type LiveEvaluation,
  restoreState,
  serializeState,
} from './advisor-state';
import { TestBudget, type BudgetLimits, type Purpose, MONITORING_PART } from './budget';
import { isWithinShare } from './caller-share';
import {
  addComparison,
  addVerdictProblem,
  checkJudge,
  type Comparison,
  getBilledRatio,
  isJudgeRejected,
  type Rules,
  type Traffic,
  updateRecommendation,
  type VerdictProblem,
} from './evaluation';
import { addCount, findBest, sumBy } from './counts';
import { NOTICE_DAYS, planNotice } from './notice';
import { type Prices } from './prices';
import { listProspects } from './search';
import { addToMix } from './traffic-mix';

/** The highest share of requests that are tested. */
export const TESTED_SHARE = 0.25;
/** A search must be able to repay its cost within this time. */
export const PAYBACK_DAYS = 7;
/** A model needs this share of the bill to get a recommendation. */
const MIN_BILL_SHARE = 0.05;
/** A smaller rise in a recommended model's traffic is treated as a fluctuation, and not as a switch. */
const MIN_MOVED_SHARE = 0.2;
const MAX_EVALUATIONS = 64;
/** Monitoring is stalled if it has not spent what it earns in this time. */
const STALLED_MONITORING_DAYS = 0.5;

export interface Test {
  readonly evaluation: LiveEvaluation;
  readonly challenger: string;
  readonly purpose: Purpose;
}

export interface LoggedTraffic extends Readonly<Traffic> {
  readonly cacheReadTokens?: number | undefined;
  /** Whether these requests cannot be compared. */
  readonly isSkipped?: boolean;
}

export class Advisor {
  readonly budget: TestBudget;
  prices: Prices = new Map();
  private readonly state: AdvisorState;

  /** @param saved the result of {@link serialize} */
  constructor(
    readonly rules: Rules & BudgetLimits,
    private readonly now: () => number,
    saved?: string,
  ) {
    this.state = saved === undefined ? createState(rules.judge, now()) : restoreState(saved, rules.judge);
    this.budget = new TestBudget(this.state.ledger, rules, now);
    for (const evaluation of this.state.contests.values()) this.recommend(evaluation);
  }

  serialize(): string {
    return serializeState(this.state);
  }

  /**
   * Counts logged requests, and returns the evaluation to which they belong.
   * @param uniform a random number in [0, 1)
   */
  addTraffic(model: string, logged: LoggedTraffic, calledAtMs: number, uniform: number): LiveEvaluation {
    ageState(this.state, this.now());
    addCount(this.state.recentRequests, model, logged.requests);
    const evaluation = this.findFormerEvaluation(model, uniform) ?? this.openEvaluation(model);
    const { traffic, mix } = evaluation;
    // Convert the bill to what the baseline would have cost. A free model's requests count at the baseline's mean.
    const ratio = getBilledRatio(evaluation.tallies.get(model)) ?? 1;
    const baselineUsd = ratio > 0 ? logged.usd / ratio : (logged.requests * traffic.usd) / traffic.requests;
    traffic.requests += logged.requests;
    traffic.usd += baselineUsd;
    traffic.inputTokens += logged.inputTokens;
    traffic.outputTokens += logged.outputTokens;
    addToMix(mix, { ...logged, usd: baselineUsd }, logged.isSkipped);
    addCount(evaluation.servedBy, model, logged.requests);
    if (evaluation.recommended !== undefined || model !== evaluation.baseline)
      evaluation.watchUsd += MONITORING_PART * this.rules.budgetShare * baselineUsd;
    this.budget.addBill(logged.usd, baselineUsd, calledAtMs);
    return evaluation;
  }

  /** Counts the bill of a caller that is not allowed. It affects only the reported share of a model's bill. */
  addExcludedBill(model: string, usd: number): void {
    const evaluation = this.state.contests.get(model);
    if (evaluation) evaluation.mix.excludedUsd += usd;
  }

  /** Returns the evaluations of the models with a significant share of the bill, with the largest first. */
  listEvaluations(): LiveEvaluation[] {
    ageState(this.state, this.now());
    const evaluations = [...this.state.contests.values()];
    const minUsd = MIN_BILL_SHARE * sumBy(evaluations, ({ traffic }) => traffic.usd);
    return evaluations
      .filter(({ traffic }) => traffic.usd > 0 && traffic.usd >= minUsd)
      .sort((a, b) => b.traffic.usd - a.traffic.usd);
  }

  /** Divides the decayed count by the days that it covers, which are the integral of the decay since the first call. */
  getDailyRequests({ traffic }: LiveEvaluation): number {
    const decayedDays = ((1 - 0.5 ** (this.budget.days / HALF_LIFE_DAYS)) * HALF_LIFE_DAYS) / Math.LN2;
    return traffic.requests / Math.max(1, decayedDays);
  }

  /** Makes the tests of a model precede the search. Returns false, and changes nothing, if the notice is ignored. */
  addNotice(model: string): boolean {
    const { state, rules, prices } = this;
    if (this.hasRecentNotice) return false;
    const notices = new Map(
      this.listEvaluations().map((evaluation) => [evaluation, planNotice(evaluation, model, rules, prices)]),
    );
    if (![...notices.values()].some(Boolean)) return false;
    for (const evaluation of state.contests.values()) evaluation.notice = notices.get(evaluation);
    state.noticedUntilMs = this.now() + NOTICE_DAYS * DAY_MS;
    return true;
  }

  /** Lists the worthwhile tests for a request that `served` has answered, with the most urgent first. */
  planTests(evaluation: LiveEvaluation, served: string): Test[] {
    const { rules, prices } = this;
    if (!prices.has(rules.judge) || isJudgeRejected(checkJudge(evaluation, rules))) return [];
    const requests = PAYBACK_DAYS * this.getDailyRequests(evaluation);
    const tests = listProspects(evaluation, rules, prices, served)
      .filter(({ paybackRequests }) => paybackRequests <= requests)
      .map(({ model }): Test => ({ evaluation, challenger: model, purpose: 'search' }));
    const { notice } = evaluation;
    // The owner may have removed the candidate after the notice was stored.
    if (notice?.remaining && this.hasRecentNotice && rules.candidates.includes(notice.challenger))
      tests.unshift({ evaluation, challenger: notice.challenger, purpose: 'search' });
    const monitored = evaluation.recommended ?? served;
    if (monitored !== evaluation.baseline && evaluation.watchUsd > 0)
      tests.unshift({ evaluation, challenger: monitored, purpose: 'monitor' });
    return tests;
  }

  /** Notes that one of a caller's requests is available for tests. */
  addSample(evaluation: LiveEvaluation, caller: string): void {
    addCount(evaluation.callers, caller);
  }

  acceptsCaller({ evaluation, challenger }: Test, caller: string): boolean {
    return isWithinShare(caller, evaluation.callers, evaluation.evidence.get(challenger));
  }

  /** Reserves the highest cost of a test's calls. Returns false if the budget does not cover that cost. */
  reserve({ evaluation, purpose }: Test, usd: number): boolean {
    const isReserved = this.budget.reserve(usd, purpose);
    if (isReserved && purpose === 'monitor') evaluation.watchUsd -= usd;
    return isReserved;
  }

  settle({ evaluation, purpose }: Test, reservedUsd: number, billedUsd: number): void {
    this.budget.settle(reservedUsd, billedUsd);
    if (purpose === 'monitor') evaluation.watchUsd += reservedUsd - billedUsd;
  }

  addResult(test: Test, caller: string, comparison: Comparison): void {
    addComparison(test.evaluation, test.challenger, comparison);
    this.addToShare(test, caller);
    this.recommend(test.evaluation);
  }

  /** Also call this for a test without a result, so that one caller's prompts cannot use up the budget. */
  addToShare({ evaluation, challenger, purpose }: Test, caller: string, weight = 1): void {
    const { notice } = evaluation;
    if (purpose === 'search' && notice?.challenger === challenger && notice.remaining > 0) notice.remaining -= 1;
    if (!evaluation.evidence.has(challenger)) evaluation.evidence.set(challenger, new Map());
    addCount(evaluation.evidence.get(challenger)!, caller, weight);
  }

  /**
   * Counts a logged error as a loss if its request has moved from a baseline. The loss weighs as much as the chance
   * that monitoring tests an answered request.
   * @param uniform a random number in [0, 1)
   */
  addModelError(model: string, caller: string, uniform: number): void {
    const evaluation = this.findFormerEvaluation(model, uniform);
    const tally = evaluation?.tallies.get(model);
    if (!evaluation || !tally?.baselineUsd || (evaluation.recommended ?? model) !== model) return;
    const test: Test = { evaluation, challenger: model, purpose: 'monitor' };
    const monitoringShare = MONITORING_PART * this.rules.budgetShare;
    const dailyUsd = (this.getDailyRequests(evaluation) * evaluation.traffic.usd) / evaluation.traffic.requests;
    // Without the wins that monitoring finds, even rare errors would eventually put the model behind.
    if (evaluation.watchUsd > STALLED_MONITORING_DAYS * monitoringShare * dailyUsd || !this.acceptsCaller(test, caller))
      return;
    // A monitoring test costs the baseline's answer and the judge's verdicts.
    const weight = Math.min(TESTED_SHARE, monitoringShare / (1 + tally.judgeUsd / tally.baselineUsd));
    tally.failure += weight;
    this.addToShare(test, caller, weight);
    this.recommend(evaluation);
  }

  addVerdictProblem({ evaluation }: Test, problem: VerdictProblem): void {
    addVerdictProblem(evaluation, problem);
    this.recommend(evaluation);
  }

  private get hasRecentNotice(): boolean {
    return this.now() < (this.state.noticedUntilMs ?? -Infinity);
  }

  private recommend(evaluation: LiveEvaluation): void {
    updateRecommendation(evaluation, this.rules);
    const { recommended, successors } = evaluation;
    if (recommended !== undefined && !successors.has(recommended))
      successors.set(recommended, this.getRequestShare(recommended, evaluation));
  }

  /** Returns a model's share of the recent requests that it served or that belong to an evaluation. */
  private getRequestShare(model: string, { servedBy }: LiveEvaluation): number {
    const own = this.state.recentRequests.get(model) ?? 0;
    if (own === 0) return 0;
    const others = sumBy(servedBy, ([name, count]) => (name === model ? 0 : count));
    return own / (own + others);
  }

  /**
   * The log does not reveal which requests have moved from a baseline. If the model also has traffic of its own, its
   * requests are divided at random, according to how much its share has grown since it was recommended.
   */
  private findFormerEvaluation(model: string, uniform: number): LiveEvaluation | undefined {
    const origins: { evaluation: LiveEvaluation; share: number }[] = [];
    for (const evaluation of this.state.contests.values()) {
      const before = evaluation.successors.get(model);
      // A model that the gateway no longer offers cannot remain a baseline.
      if (before === undefined || (this.prices.size > 0 && !this.prices.has(evaluation.baseline))) continue;
      const share = 1 - before / this.getRequestShare(model, evaluation);
      if (share >= MIN_MOVED_SHARE) origins.push({ evaluation, share });
    }
    const totalShare = sumBy(origins, ({ share }) => share);
    let remaining = uniform * Math.max(1, totalShare);
    for (const { evaluation, share } of origins) {
      remaining -= share;
      if (remaining < 0) return evaluation;
    }
    return undefined;
  }

  /** Returns a model's evaluation. If there is no capacity for a new one, it replaces that with the smallest bill. */
  private openEvaluation(model: string): LiveEvaluation {
    const evaluations = this.state.contests;
    const existing = evaluations.get(model);
    if (existing) return existing;
    if (evaluations.size >= MAX_EVALUATIONS) {
      const [smallest] = findBest(evaluations, ([, { traffic }]) => -traffic.usd)!;
      evaluations.delete(smallest);
    }
    const evaluation = createLiveEvaluation(model);
    evaluations.set(model, evaluation);
    return evaluation;
  }
}
