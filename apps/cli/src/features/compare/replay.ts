/**
 * Runs one evaluation on a list of prompts. Its choices depend only on the prompts and the answers, so an interrupted run
 * resumes by repeating its steps with the stored answers.
 */
import { type CallFailure, type CallModel, describeCallFailure } from '@secagg/comparison/call';
import { type ChatRequest, formatRequest } from '@secagg/comparison/chat';
import { sumBy } from '@secagg/comparison/counts';
import {
  addComparison,
  addUnfinishedTest,
  addVerdictProblem,
  checkJudge,
  type Evaluation,
  createEvaluation,
  isJudgeRejected,
  isVerdictProblem,
  type Rules,
  updateRecommendation,
} from '@secagg/comparison/evaluation';
import { formatCauses } from '@secagg/comparison/format';
import { type Prices, computeCost } from '@secagg/comparison/prices';
import { reportEvaluation } from '@secagg/comparison/report';
import { type Recommendation } from '@secagg/comparison/report-schema';
import { type JudgedComparison, runComparison } from '@secagg/comparison/run-comparison';
import { listProspects } from '@secagg/comparison/search';
import { createMix, type TrafficMix } from '@secagg/comparison/traffic-mix';
import { hashJson } from './prompt-file';
import { type Prompt } from './prompt-sample';
import { pluralise } from '../../base/output';

const CONCURRENCY = 4;
/** A model is abandoned if it prevents this many results in a row. */
const MAX_FAILURES = 8;
/** These assumptions decide only the order of the first tests. */
const TYPICAL_OUTPUT_TOKENS = 300;
const CHARACTERS_PER_TOKEN = 4;

export interface ReplayOptions {
  readonly baseline: string;
  readonly rules: Rules;
  readonly prices: Prices;
  readonly prompts: readonly Prompt[];
  readonly unsampled: number;
  readonly mix?: TrafficMix;
  readonly call: CallModel;
  /** Forgets an answer, and returns true, if an earlier run stored it. */
  readonly discard: (model: string, request: ChatRequest) => boolean;
}

export interface Example extends JudgedComparison {
  readonly prompt: Prompt;
  readonly challenger: string;
}

export class Replay {
  readonly examples: Example[] = [];
  readonly withoutResult: Partial<Record<CallFailure['problem'], number>> = {};
  /** The calls that were repeated because the stored answer was unusable, by model. */
  readonly repeated = new Map<string, number>();
  /** The last failure of each model that is no longer called. */
  private readonly abandoned = new Map<string, CallFailure>();
  private lastFailure: CallFailure | undefined;
  private readonly evaluation: Evaluation;
  private readonly usedPrompts = new Map<string, number>();
  private readonly failures = new Map<string, number>();

  constructor(private readonly options: ReplayOptions) {
    const { baseline, prompts, prices, mix = createMix() } = options;
    const tokens = {
      inputTokens: sumBy(prompts, ({ request }) => formatRequest(request).length / CHARACTERS_PER_TOKEN),
      outputTokens: sumBy(prompts, ({ logged }) => logged?.answer.outputTokens || TYPICAL_OUTPUT_TOKENS),
    };
    const traffic = { ...tokens, requests: prompts.length, usd: computeCost(prices.get(baseline)!, tokens) };
    this.evaluation = { ...createEvaluation(baseline), traffic, mix };
  }

  /** Runs the next few comparisons. Returns their challenger, or undefined if the evaluation has finished. */
  async step(): Promise<string | undefined> {
    const challenger = this.chooseChallenger();
    if (challenger === undefined) return undefined;
    const used = this.usedPrompts.get(challenger) ?? 0;
    const prompts = this.options.prompts.slice(used, used + CONCURRENCY);
    this.usedPrompts.set(challenger, used + prompts.length);
    const results = await Promise.allSettled(prompts.map((prompt) => this.compareOrRepeat(prompt, challenger)));
    for (const [i, result] of results.entries()) {
      if (result.status === 'rejected') throw result.reason;
      if ('problem' in result.value) this.addFailure(result.value, challenger, prompts[i]);
      else this.addResult({ ...result.value, prompt: prompts[i], challenger });
    }
    updateRecommendation(this.evaluation, this.options.rules);
    return challenger;
  }

  /** Lists the failures that ended a model's tests, or that left a short file without any result. */
  listBlockingFailures(): CallFailure[] {
    if (this.abandoned.size > 0) return [...this.abandoned.values()];
    return this.lastFailure && this.examples.length === 0 ? [this.lastFailure] : [];
  }

  report(): Recommendation {
    const { rules, prices, baseline, prompts } = this.options;
    const stops = this.listBlockingFailures().map(
      (failure) => `Tests stopped because ${describeCallFailure(failure)}.`,
    );
    if (this.withoutResult.budget) stops.push('The next call could exceed --max-usd. Raise it to continue.');
    const source = this.options.unsampled > 0 ? 'sample of the file' : 'file';
    const obstacle = stops.join(' ') || `The ${source} has only ${pluralise(prompts.length, 'usable prompt')}.`;
    // The operator has chosen what to spend, so a test need not pay for itself within a week.
    const context = {
      rules,
      prices,
      serving: baseline,
      paybackRequests: Infinity,
      obstacle,
      failures: this.listBlockingFailures(),
    };
    const report = reportEvaluation(this.evaluation, { ...context, overrideName: '--max-contradictions' });
    const errors = report.tested.filter(({ failures }) => failures > 0).map((tested) => this.describeErrors(tested));
    return {
      ...report,
      notes: [...errors, ...report.notes, ...stops.filter((stop) => !report.summary.includes(stop))],
    };
  }

  private describeErrors({ model, failures, losses, errors }: Recommendation['tested'][number]): string {
    return `${failures} of the ${losses} losses of ${model} are errors: ${formatCauses(errors)}. If they were temporary, repeat the command.`;
  }

  private chooseChallenger(): string | undefined {
    const { rules, prices, baseline, prompts } = this.options;
    const isBlocked = this.withoutResult.budget || this.abandoned.has(baseline) || this.abandoned.has(rules.judge);
    if (isBlocked || isJudgeRejected(checkJudge(this.evaluation, rules))) return undefined;
    return listProspects(this.evaluation, rules, prices, baseline)
      .map(({ model }) => model)
      .find((model) => !this.abandoned.has(model) && (this.usedPrompts.get(model) ?? 0) < prompts.length);
  }

  /** Replaces an earlier run's answer if it is empty or prevents a result, because the cause may have been fixed. */
  private async compareOrRepeat(prompt: Prompt, challenger: string): Promise<JudgedComparison | CallFailure> {
    const calls: { model: string; request: ChatRequest; isEmpty: boolean }[] = [];
    const result = await this.compare(prompt, challenger, async (model, request) => {
      const answer = await this.options.call(model, request);
      calls.push({ model, request, isEmpty: 'text' in answer && answer.text === '' && !answer.isTruncated });
      return answer;
    });
    const unusable = calls.findLast(({ model, isEmpty }) => ('problem' in result ? model === result.model : isEmpty));
    if (!unusable || !this.options.discard(unusable.model, unusable.request)) return result;
    this.repeated.set(unusable.model, (this.repeated.get(unusable.model) ?? 0) + 1);
    return this.compareOrRepeat(prompt, challenger);
  }

  private compare(
    { id, request, logged }: Prompt,
    challenger: string,
    call: CallModel,
  ): Promise<JudgedComparison | CallFailure> {
    const { baseline, rules, prices } = this.options;
    const pairing = { baseline, challenger, judge: rules.judge, nonce: hashJson([id, challenger]).slice(0, 13) };
    // A logged answer without a cost cannot show a saving, so the model is called again.
    return runComparison({ request, logged: logged?.answer.usd ? logged : undefined }, pairing, call, prices);
  }

  private addResult(example: Example): void {
    addComparison(this.evaluation, example.challenger, example);
    this.examples.push(example);
    this.failures.clear();
  }

  private addFailure(failure: CallFailure, challenger: string, { logged }: Prompt): void {
    addUnfinishedTest(this.evaluation, challenger, failure, logged && { served: logged.model, usd: logged.answer.usd });
    const { problem, model } = failure;
    this.withoutResult[problem] = (this.withoutResult[problem] ?? 0) + 1;
    if (isVerdictProblem(problem)) addVerdictProblem(this.evaluation, problem);
    if (isVerdictProblem(problem) || problem === 'budget') return;
    this.lastFailure = failure;
    const failures = (this.failures.get(model) ?? 0) + 1;
    this.failures.set(model, failures);
    if (failures >= MAX_FAILURES) this.abandoned.set(model, failure);
  }
}
