/** The models and prompts that a routing study replays. */
import { type ParsedRequest, routeRequestSchema } from '@secagg/routing';
import { type Preference, type Price } from '@secagg/routing/internal/schemas';

export interface StudyModel {
  readonly name: string;
  readonly price: Price;
}

/** A prompt and what each model made of it. The lists follow the order of the models. */
export interface Prompt {
  readonly task: string;
  readonly inputTokens: number;
  readonly correct: readonly number[];
  readonly outputTokens: readonly number[];
  readonly costUsd: readonly number[];
}

export interface Workload {
  readonly models: readonly StudyModel[];
  /** The prompts from which the routers' requests are drawn. */
  readonly traffic: readonly Prompt[];
  /** The prompts on which a policy is measured. Routers never learn their outcomes. */
  readonly test: readonly Prompt[];
}

export interface PolicyResult {
  /** The percentage of correct answers. */
  readonly correct: number;
  readonly usd_per_1000: number;
  /** `correct` minus the cost, in percent of the value of a correct answer. */
  readonly net: number;
}

/** Accumulates the outcomes of the models that a policy chose. */
export class Tally {
  private weight = 0;
  private correct = 0;
  private costUsd = 0;

  add(prompt: Prompt, model: number, weight = 1): void {
    this.weight += weight;
    this.correct += weight * prompt.correct[model];
    this.costUsd += weight * prompt.costUsd[model];
  }

  /** @param answerUsd the value of a correct answer */
  summarise(answerUsd: number): PolicyResult {
    const correct = this.correct / this.weight;
    const costUsd = this.costUsd / this.weight;
    return { correct: 100 * correct, usd_per_1000: 1000 * costUsd, net: 100 * (correct - costUsd / answerUsd) };
  }
}

/** Measures the policy that always uses one model. */
export function measureModel({ test }: Workload, model: number, answerUsd: number): PolicyResult {
  const tally = new Tally();
  for (const prompt of test) tally.add(prompt, model);
  return tally.summarise(answerUsd);
}

/** Measures every model on the traffic of each task. */
export const measureByTask = (workload: Workload, answerUsd: number): Map<string, PolicyResult[]> =>
  new Map(
    [...new Set(workload.traffic.map(({ task }) => task))].map((task) => {
      const onTask = { ...workload, test: workload.traffic.filter((prompt) => prompt.task === task) };
      return [task, workload.models.map((_, i) => measureModel(onTask, i, answerUsd))];
    }),
  );

/** Returns the fields that all ranking requests of a gateway share. */
export const createRequest = (
  models: readonly StudyModel[],
  defaultModel: string,
  prefer?: Preference,
): ParsedRequest =>
  routeRequestSchema.parse({
    task: 'general',
    candidates: models.map(({ name }) => name),
    prices: Object.fromEntries(models.map(({ name, price }) => [name, price])),
    default_model: defaultModel,
    prefer,
  });
