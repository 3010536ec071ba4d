/** A gateway whose operator follows the recommendations of the product's `Advisor` within an hour. */
import { Advisor, type Test, TESTED_SHARE } from '@secagg/comparison/advisor';
import { DEFAULT_LIMITS } from '@secagg/comparison/budget';
import { checkJudge, DEFAULT_RULES, isJudgeRejected } from '@secagg/comparison/evaluation';
import { computeCost, type Price } from '@secagg/comparison/prices';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { type Prompt, type StudyModel } from '../quality/workload';
import { type Uniform } from '@secagg/test-support/random';
import { getMean, sum } from '../statistics';
import { getJudgementUsd, type Judge } from './simulated-judge';

const JUDGE = 'simulated judge';
/** The node reserves the cost of this much output for each repeated request. */
const RESERVED_OUTPUT_TOKENS = 4096;

/** A model's outcome for each prompt, and its means over all prompts. */
export interface RecordedModel {
  readonly name: string;
  readonly price: Price;
  /** The chance of a correct answer. */
  readonly correct: readonly number[];
  readonly costUsd: readonly number[];
  readonly mean: {
    readonly correct: number;
    readonly usd: number;
    readonly inputTokens: number;
    readonly outputTokens: number;
  };
}

export interface GatewayOptions {
  readonly dailyRequests: number;
  readonly judge: Judge;
  readonly judgeCallUsd: number;
}

export const recordModels = (models: readonly StudyModel[], prompts: readonly Prompt[]): RecordedModel[] =>
  models.map(({ name, price }, i) => {
    const correct = prompts.map((prompt) => prompt.correct[i]);
    const costUsd = prompts.map((prompt) => prompt.costUsd[i]);
    return {
      name,
      price: { inputUsdPerToken: price.input_usd_per_token, outputUsdPerToken: price.output_usd_per_token },
      correct,
      costUsd,
      mean: {
        correct: getMean(correct),
        usd: getMean(costUsd),
        inputTokens: getMean(prompts.map((prompt) => prompt.inputTokens)),
        outputTokens: getMean(prompts.map((prompt) => prompt.outputTokens[i])),
      },
    };
  });

export class SimulatedGateway {
  readonly advisor: Advisor;
  wasJudgeRejected = false;
  private readonly models = new Map<string, RecordedModel>();
  private readonly candidates: string[] = [];
  private readonly totals = { hours: 0, usd: 0, correct: 0 };
  private servingName: string;

  constructor(
    models: readonly RecordedModel[],
    private readonly baseline: RecordedModel,
    private readonly options: GatewayOptions,
    private readonly random: Uniform,
  ) {
    const rules = {
      ...DEFAULT_RULES,
      ...DEFAULT_LIMITS,
      judge: JUDGE,
      candidates: this.candidates,
    };
    this.advisor = new Advisor(rules, () => this.nowMs);
    const judgedTokens = baseline.mean.inputTokens + 2 * baseline.mean.outputTokens;
    this.advisor.prices = new Map([
      [JUDGE, { inputUsdPerToken: options.judgeCallUsd / judgedTokens, outputUsdPerToken: 0 }],
    ]);
    this.servingName = baseline.name;
    for (const model of models) this.offer(model);
  }

  get serving(): RecordedModel {
    return this.models.get(this.servingName)!;
  }

  private get nowMs(): number {
    return (this.totals.hours * DAY_MS) / 24;
  }

  /** Adds a candidate, or replaces the outcomes of an existing one. */
  offer(model: RecordedModel): void {
    if (!this.models.has(model.name)) this.candidates.push(model.name);
    this.models.set(model.name, model);
    this.advisor.prices = new Map(this.advisor.prices).set(model.name, model.price);
  }

  /** Runs for some days, and returns true as soon as `isDone` is true at the end of a day. */
  run(days: number, isDone = () => false): boolean {
    for (let day = 0; day < days; day++) {
      for (let hour = 0; hour < 24; hour++) this.runHour();
      if (isDone()) return true;
    }
    return false;
  }

  /** Compares the run so far, including the cost of its tests, with always using the default model. */
  summarise(): { bill: number; points: number; worse: number; tests_usd: number } {
    const { hours, usd, correct } = this.totals;
    const { mean } = this.baseline;
    const { spentUsd } = this.advisor.budget.ledger;
    return {
      bill: (usd + spentUsd) / ((mean.usd * this.options.dailyRequests * hours) / 24),
      points: 100 * (correct / hours - mean.correct),
      worse: Number(this.serving.mean.correct < mean.correct - 0.01),
      tests_usd: spentUsd,
    };
  }

  private runHour(): void {
    const { advisor, totals, random } = this;
    const { name, mean } = this.serving;
    const requests = this.options.dailyRequests / 24;
    const [usd, inputTokens, outputTokens] = [mean.usd, mean.inputTokens, mean.outputTokens].map(
      (value) => value * requests,
    );
    totals.hours += 1;
    totals.usd += usd;
    totals.correct += mean.correct;
    const evaluation = advisor.addTraffic(name, { requests, usd, inputTokens, outputTokens }, this.nowMs, random());
    for (let samples = Math.floor(TESTED_SHARE * requests + random()); samples > 0; samples--) {
      const test = advisor.planTests(evaluation, name).at(0);
      if (!test || !this.runTest(test)) break;
    }
    this.wasJudgeRejected ||= isJudgeRejected(checkJudge(evaluation, advisor.rules));
    this.servingName = evaluation.recommended ?? evaluation.baseline;
  }

  /** Returns false if the budget does not cover the test. */
  private runTest(test: Test): boolean {
    const { advisor, random } = this;
    const baseline = this.models.get(test.evaluation.baseline)!;
    const challenger = this.models.get(test.challenger)!;
    const called = [baseline, challenger].filter((model) => model !== this.serving);
    const longest = { inputTokens: baseline.mean.inputTokens, outputTokens: RESERVED_OUTPUT_TOKENS };
    const reservedUsd = 2 * this.options.judgeCallUsd + sum(called.map(({ price }) => computeCost(price, longest)));
    if (!advisor.reserve(test, reservedUsd)) return false;
    const prompt = Math.floor(random() * baseline.correct.length);
    const isCorrect = ({ correct }: RecordedModel) => random() < correct[prompt];
    const outcome = this.options.judge(isCorrect(baseline), isCorrect(challenger), random);
    const judgeUsd = getJudgementUsd(outcome, this.options.judgeCallUsd);
    advisor.settle(test, reservedUsd, judgeUsd + sum(called.map(({ costUsd }) => costUsd[prompt])));
    advisor.addResult(test, 'application', {
      outcome,
      judgeUsd,
      baselineUsd: baseline.costUsd[prompt],
      challengerUsd: challenger.costUsd[prompt],
    });
    return true;
  }
}
