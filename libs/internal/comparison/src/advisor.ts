/** Runs a contest for each model in a gateway's traffic, and plans the tests. The node and the study both use it. */
import { DAY_MS } from '@secagg/schema/internal';
import {
  type AdvisorState,
  ageState,
  createLiveContest,
  createState,
  HALF_LIFE_DAYS,
  type LiveContest,
  restoreState,
  serializeState,
} from './advisor-state';
import { Budget, type BudgetLimits, type Purpose, WATCH_PART } from './budget';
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
} from './contest';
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
const MAX_CONTESTS = 64;
/** The watch is stalled if it has not spent what it earns in this time. */
const STALLED_WATCH_DAYS = 0.5;

export interface Test {
  readonly contest: LiveContest;
  readonly challenger: string;
  readonly purpose: Purpose;
}

export interface LoggedTraffic extends Readonly<Traffic> {
  readonly cacheReadTokens?: number | undefined;
  /** Whether these requests cannot be compared. */
  readonly isSkipped?: boolean;
}

export class Advisor {
  readonly budget: Budget;
  prices: Prices = new Map();
  private readonly state: AdvisorState;

  /** @param saved the result of {@link serialize} */
  constructor(
    readonly rules: Rules & BudgetLimits,
    private readonly now: () => number,
    saved?: string,
  ) {
    this.state = saved === undefined ? createState(rules.judge, now()) : restoreState(saved, rules.judge);
    this.budget = new Budget(this.state.ledger, rules, now);
    for (const contest of this.state.contests.values()) this.recommend(contest);
  }

  serialize(): string {
    return serializeState(this.state);
  }

  /**
   * Counts logged requests, and returns the contest to which they belong.
   * @param uniform a random number in [0, 1)
   */
  addTraffic(model: string, logged: LoggedTraffic, calledAtMs: number, uniform: number): LiveContest {
    ageState(this.state, this.now());
    addCount(this.state.recentRequests, model, logged.requests);
    const contest = this.findFormerContest(model, uniform) ?? this.openContest(model);
    const { traffic, mix } = contest;
    const ratio = getBilledRatio(contest.tallies.get(model)) ?? 1;
    const baselineUsd = ratio > 0 ? logged.usd / ratio : (logged.requests * traffic.usd) / traffic.requests;
    traffic.requests += logged.requests;
    traffic.usd += baselineUsd;
    traffic.inputTokens += logged.inputTokens;
    traffic.outputTokens += logged.outputTokens;
    addToMix(mix, { ...logged, usd: baselineUsd }, logged.isSkipped);
    addCount(contest.servedBy, model, logged.requests);
    if (contest.recommended !== undefined || model !== contest.baseline)
      contest.watchUsd += WATCH_PART * this.rules.budgetShare * baselineUsd;
    this.budget.addBill(logged.usd, baselineUsd, calledAtMs);
    return contest;
  }

  /** Counts the bill of a caller that is not allowed. It affects only the reported share of a model's bill. */
  addExcludedBill(model: string, usd: number): void {
    const contest = this.state.contests.get(model);
    if (contest) contest.mix.excludedUsd += usd;
  }

  /** Returns the contests of the models with a significant share of the bill, with the largest first. */
  listContests(): LiveContest[] {
    ageState(this.state, this.now());
    const contests = [...this.state.contests.values()];
    const minUsd = MIN_BILL_SHARE * sumBy(contests, ({ traffic }) => traffic.usd);
    return contests
      .filter(({ traffic }) => traffic.usd > 0 && traffic.usd >= minUsd)
      .sort((a, b) => b.traffic.usd - a.traffic.usd);
  }

  getDailyRequests({ traffic }: LiveContest): number {
    const decayedDays = ((1 - 0.5 ** (this.budget.days / HALF_LIFE_DAYS)) * HALF_LIFE_DAYS) / Math.LN2;
    return traffic.requests / Math.max(1, decayedDays);
  }

  /** Makes the tests of a model precede the search. Returns false, and changes nothing, if the notice is ignored. */
  addNotice(model: string): boolean {
    const { state, rules, prices } = this;
    if (this.hasRecentNotice) return false;
    const notices = new Map(this.listContests().map((contest) => [contest, planNotice(contest, model, rules, prices)]));
    if (![...notices.values()].some(Boolean)) return false;
    for (const contest of state.contests.values()) contest.notice = notices.get(contest);
    state.noticedUntilMs = this.now() + NOTICE_DAYS * DAY_MS;
    return true;
  }

  /** Lists the worthwhile tests for a request that `served` has answered, with the most urgent first. */
  planTests(contest: LiveContest, served: string): Test[] {
    const { rules, prices } = this;
    if (!prices.has(rules.judge) || isJudgeRejected(checkJudge(contest, rules))) return [];
    const requests = PAYBACK_DAYS * this.getDailyRequests(contest);
    const tests = listProspects(contest, rules, prices, served)
      .filter(({ paybackRequests }) => paybackRequests <= requests)
      .map(({ model }): Test => ({ contest, challenger: model, purpose: 'search' }));
    const { notice } = contest;
    // The owner may have removed the candidate after the notice was stored.
    if (notice?.remaining && this.hasRecentNotice && rules.candidates.includes(notice.challenger))
      tests.unshift({ contest, challenger: notice.challenger, purpose: 'search' });
    const watched = contest.recommended ?? served;
    if (watched !== contest.baseline && contest.watchUsd > 0)
      tests.unshift({ contest, challenger: watched, purpose: 'watch' });
    return tests;
  }

  /** Notes that one of a caller's requests is available for tests. */
  addSample(contest: LiveContest, caller: string): void {
    addCount(contest.callers, caller);
  }

  acceptsCaller({ contest, challenger }: Test, caller: string): boolean {
    return isWithinShare(caller, contest.callers, contest.evidence.get(challenger));
  }

  /** Reserves the highest cost of a test's calls. Returns false if the budget does not cover that cost. */
  reserve({ contest, purpose }: Test, usd: number): boolean {
    const isReserved = this.budget.reserve(usd, purpose);
    if (isReserved && purpose === 'watch') contest.watchUsd -= usd;
    return isReserved;
  }

  settle({ contest, purpose }: Test, reservedUsd: number, billedUsd: number): void {
    this.budget.settle(reservedUsd, billedUsd);
    if (purpose === 'watch') contest.watchUsd += reservedUsd - billedUsd;
  }

  addResult(test: Test, caller: string, comparison: Comparison): void {
    addComparison(test.contest, test.challenger, comparison);
    this.addToShare(test, caller);
    this.recommend(test.contest);
  }

  /** Also call this for a test without a result, so that one caller's prompts cannot use up the budget. */
  addToShare({ contest, challenger, purpose }: Test, caller: string, weight = 1): void {
    const { notice } = contest;
    if (purpose === 'search' && notice?.challenger === challenger && notice.remaining > 0) notice.remaining -= 1;
    if (!contest.evidence.has(challenger)) contest.evidence.set(challenger, new Map());
    addCount(contest.evidence.get(challenger)!, caller, weight);
  }

  /**
   * Counts a logged error as a loss if its request has moved from a baseline. The loss weighs as much as the chance
   * that the watch tests an answered request.
   * @param uniform a random number in [0, 1)
   */
  addModelError(model: string, caller: string, uniform: number): void {
    const contest = this.findFormerContest(model, uniform);
    const tally = contest?.tallies.get(model);
    if (!contest || !tally?.baselineUsd || (contest.recommended ?? model) !== model) return;
    const test: Test = { contest, challenger: model, purpose: 'watch' };
    const watchShare = WATCH_PART * this.rules.budgetShare;
    const dailyUsd = (this.getDailyRequests(contest) * contest.traffic.usd) / contest.traffic.requests;
    // Without the watch's wins, even rare errors would eventually put the model behind.
    if (contest.watchUsd > STALLED_WATCH_DAYS * watchShare * dailyUsd || !this.acceptsCaller(test, caller)) return;
    const weight = Math.min(TESTED_SHARE, watchShare / (1 + tally.judgeUsd / tally.baselineUsd));
    tally.failure += weight;
    this.addToShare(test, caller, weight);
    this.recommend(contest);
  }

  addVerdictProblem({ contest }: Test, problem: VerdictProblem): void {
    addVerdictProblem(contest, problem);
    this.recommend(contest);
  }

  private get hasRecentNotice(): boolean {
    return this.now() < (this.state.noticedUntilMs ?? -Infinity);
  }

  private recommend(contest: LiveContest): void {
    updateRecommendation(contest, this.rules);
    const { recommended, successors } = contest;
    if (recommended !== undefined && !successors.has(recommended))
      successors.set(recommended, this.getRequestShare(recommended, contest));
  }

  /** Returns a model's share of the recent requests that it served or that belong to a contest. */
  private getRequestShare(model: string, { servedBy }: LiveContest): number {
    const own = this.state.recentRequests.get(model) ?? 0;
    return own && own / (own + sumBy(servedBy, ([name, count]) => (name === model ? 0 : count)));
  }

  /**
   * The log does not reveal which requests have moved from a baseline. If the model also has traffic of its own, its
   * requests are divided at random, according to how much its share has grown since it was recommended.
   */
  private findFormerContest(model: string, uniform: number): LiveContest | undefined {
    const origins: { contest: LiveContest; share: number }[] = [];
    for (const contest of this.state.contests.values()) {
      const before = contest.successors.get(model);
      // A model that the gateway no longer offers cannot remain a baseline.
      if (before === undefined || (this.prices.size > 0 && !this.prices.has(contest.baseline))) continue;
      const share = 1 - before / this.getRequestShare(model, contest);
      if (share >= MIN_MOVED_SHARE) origins.push({ contest, share });
    }
    let remaining =
      uniform *
      Math.max(
        1,
        sumBy(origins, ({ share }) => share),
      );
    return origins.find(({ share }) => (remaining -= share) < 0)?.contest;
  }

  private openContest(model: string): LiveContest {
    const { contests } = this.state;
    if (contests.has(model)) return contests.get(model)!;
    if (contests.size >= MAX_CONTESTS) contests.delete(findBest(contests, ([, { traffic }]) => -traffic.usd)![0]);
    const contest = createLiveContest(model);
    contests.set(model, contest);
    return contest;
  }
}
