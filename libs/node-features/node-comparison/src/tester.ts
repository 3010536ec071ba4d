/** Runs the tests that the advisor plans. A call starts only after its highest cost has been reserved on disk. */
import { type Advisor, type Test } from '@secagg/comparison/advisor';
import { type LiveEvaluation } from '@secagg/comparison/advisor-state';
import { type CallFailure, type CallModel, isCausedByTest } from '@secagg/comparison/call';
import { sumBy } from '@secagg/comparison/counts';
import { addUnaffordableTest, addUnfinishedTest, isVerdictProblem } from '@secagg/comparison/evaluation';
import { type Sample } from '@secagg/comparison/logged-call';
import { listExpectedCalls, type Pairing, runComparison } from '@secagg/comparison/run-comparison';
import { parseSample } from '@secagg/comparison/sample-json';
import { type GatewayClient } from '@secagg/gateway-client';
import { type RandomBytes } from '@secagg/schema';
import { ModelPauses } from './model-pauses';
import { type PooledSample, SamplePool } from './sample-pool';
import { SampleSelector } from './sample-selector';

const CONCURRENCY = 4;

/** Why an evaluation's next test cannot start. */
export type Obstacle = CallFailure | 'no_samples' | 'caller_share' | 'budget' | 'cap';

export interface TesterParts {
  readonly advisor: Advisor;
  readonly gateway: GatewayClient;
  /** Stores the advisor's state, and returns whether that succeeded. */
  readonly save: () => Promise<boolean>;
  readonly now: () => number;
  readonly random: RandomBytes;
}

interface ReservedTest {
  readonly test: Test;
  readonly sample: Sample;
  readonly pooled: PooledSample;
  readonly pairing: Pairing;
  readonly reservedUsd: number;
}

export class Tester {
  readonly pool = new SamplePool();
  readonly pauses: ModelPauses;
  readonly obstacles = new WeakMap<LiveEvaluation, Obstacle>();
  readonly running = new Set<Promise<void>>();
  /** The tests since the node started, by outcome and by the reason why there was none. */
  readonly outcomes: Record<string, number> = {};
  readonly withoutResult: Record<string, number> = {};
  private readonly selector = new SampleSelector();

  constructor(private readonly parts: TesterParts) {
    this.pauses = new ModelPauses(parts.now);
  }

  /** Starts as many tests as possible. The evaluation with the largest bill has priority. */
  startTests(): void {
    this.pool.dropExpired(this.parts.now());
    for (const evaluation of this.parts.advisor.listEvaluations()) {
      while (this.running.size < CONCURRENCY) {
        const reserved = this.reserveNext(evaluation);
        if (!reserved) break;
        const running: Promise<void> = this.run(reserved).then(() => void this.running.delete(running));
        this.running.add(running);
      }
    }
  }

  private reserveNext(evaluation: LiveEvaluation): ReservedTest | undefined {
    this.obstacles.delete(evaluation);
    for (const { test, served } of this.listTests(evaluation)) {
      const result = this.reserve(test, served);
      if (typeof result === 'object' && 'test' in result) return result;
      if (result !== 'no_samples' || !this.obstacles.has(evaluation)) this.obstacles.set(evaluation, result);
      // Otherwise, less urgent but cheaper tests would use the budget as it accrues.
      if (result === 'budget' || result === 'cap') return undefined;
    }
    return undefined;
  }

  /** Monitoring prefers the latest sample, so that the few requests that have not moved do not supply all its tests. */
  private listTests(evaluation: LiveEvaluation): { test: Test; served: string }[] {
    const latest = this.pool.findLatest((pooled) => pooled.evaluation === evaluation)?.served;
    return [...evaluation.servedBy.keys()]
      .flatMap((served) =>
        this.parts.advisor
          .planTests(evaluation, served)
          .map((test) => ({ test, served, isPreferred: test.purpose === 'monitor' && served === latest })),
      )
      .sort((a, b) => Number(b.isPreferred) - Number(a.isPreferred));
  }

  private reserve(test: Test, served: string): ReservedTest | Obstacle {
    const { advisor, gateway, random } = this.parts;
    const { evaluation, challenger } = test;
    const { baseline } = evaluation;
    const { judge } = advisor.rules;
    for (const model of [judge, ...[baseline, challenger].filter((name) => name !== served)]) {
      const failure = this.pauses.find(model);
      if (failure || !gateway.prices.has(model)) return failure ?? { problem: 'unpriced', model, usd: 0 };
    }
    const samples = this.pool.listLatestFirst((pooled) => pooled.evaluation === evaluation && pooled.served === served);
    const withinShare: PooledSample[] = [];
    const overShare: PooledSample[] = [];
    for (const pooled of samples) (advisor.acceptsCaller(test, pooled.caller) ? withinShare : overShare).push(pooled);
    if (withinShare.length === 0) return overShare.length > 0 ? 'caller_share' : 'no_samples';

    const pairing = { baseline, challenger, judge, nonce: Buffer.from(random(6)).toString('hex') };
    const { budget } = advisor;
    // An omitted sample counts towards its caller's share, which gives another caller the next turn.
    const reserved = this.reserveSample(test, pairing, [withinShare, overShare]);
    return reserved ?? (budget.getAllowance('monitor') >= budget.capUsd ? 'cap' : 'budget');
  }

  /** Returns undefined if the test must wait for the budget. */
  private reserveSample(test: Test, pairing: Pairing, groups: readonly PooledSample[][]): ReservedTest | undefined {
    const { advisor, gateway } = this.parts;
    const { budget } = advisor;
    const computeUsd = (sample: Sample): number =>
      sumBy(listExpectedCalls(sample, pairing), ({ model, request }) => gateway.getMaxCost(model, request));
    const funds = {
      advanceUsd: budget.advanceUsd,
      availableUsd: budget.getAvailableUsd(test.purpose),
      reservedUsd: budget.ledger.reservedUsd,
    };
    const selection = this.selector.select(groups, test.challenger, funds, (pooled) =>
      computeUsd(this.readSample(pooled)),
    );
    if (!selection) return undefined;

    const sample = this.readSample(selection.selected);
    const reservedUsd = computeUsd(sample);
    if (!advisor.reserve(test, reservedUsd)) return undefined;
    this.pool.remove(selection.selected);
    for (const pooled of selection.omitted) {
      this.pool.remove(pooled);
      this.countWithoutResult('budget');
      addUnaffordableTest(test.evaluation, test.challenger, pooled);
      advisor.addToShare(test, pooled.caller);
    }
    return { test, sample, pooled: selection.selected, pairing, reservedUsd };
  }

  private readSample(pooled: PooledSample): Sample {
    const { request, logged } = parseSample(this.pool.read(pooled)) as Required<Sample>;
    const listedInputTokens = logged.answer.usd > 0 ? undefined : logged.answer.tokens?.inputTokens;
    const answer = { ...logged.answer, usd: pooled.usd, listedInputTokens };
    return { request, logged: { model: pooled.served, answer } };
  }

  private countWithoutResult(problem: CallFailure['problem']): void {
    this.withoutResult[problem] = (this.withoutResult[problem] ?? 0) + 1;
  }

  private async run({ test, sample, pooled, pairing, reservedUsd }: ReservedTest): Promise<void> {
    const { advisor, gateway, save } = this.parts;
    const { caller } = pooled;
    let remainingUsd = reservedUsd;
    let isDurable = await save();
    const call: CallModel = async (model, request) => {
      // A long answer makes the judge's prompt more expensive than expected.
      const missingUsd = gateway.getMaxCost(model, request) - remainingUsd;
      if (missingUsd > 0) {
        if (!advisor.reserve(test, missingUsd)) return { problem: 'budget', model, usd: 0 };
        remainingUsd += missingUsd;
        isDurable = await save();
      }
      if (!isDurable) return { problem: 'budget', model, usd: 0 };
      const result = await gateway.complete(model, request);
      const settledUsd = Math.min(remainingUsd, result.usd);
      remainingUsd -= settledUsd;
      advisor.settle(test, settledUsd, result.usd);
      if ('problem' in result && !result.rejection) this.pauses.addFailure(result);
      else if (!('problem' in result || result.isTruncated)) this.pauses.addSuccess(model);
      return result;
    };

    const result = await runComparison(sample, pairing, call, gateway.prices);
    advisor.settle(test, remainingUsd, 0);
    if ('problem' in result) {
      this.countWithoutResult(result.problem);
      advisor.addToShare(test, caller);
      if (result.problem === 'budget' && isDurable) addUnaffordableTest(test.evaluation, test.challenger, pooled);
      else addUnfinishedTest(test.evaluation, test.challenger, result, pooled);
      // A rejected or truncated call pauses its model only if the test could not recover from it.
      if (result.rejection || isCausedByTest(result)) this.pauses.addFailure(result);
      if (isVerdictProblem(result.problem)) advisor.addVerdictProblem(test, result.problem);
    } else {
      this.outcomes[result.outcome] = (this.outcomes[result.outcome] ?? 0) + 1;
      advisor.addResult(test, caller, result);
    }
    await save();
  }
}
