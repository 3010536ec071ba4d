/** The requests of one router in one round. Equal outcomes are counted together, which makes summing them cheap. */
import { getSizeClass } from '@secagg/priors/internal/evidence';
import { type RewardObservation } from '@secagg/schema';
import { type Prompt } from '@secagg/sandbox/quality/workload';

/** `count` requests with the same outcome and size class. The token counts are their means. */
export interface RequestGroup {
  readonly observation: RewardObservation;
  readonly count: number;
}
export type RequestBatch = readonly RequestGroup[];

/** A score from 0 to 1, or the reason why the request has none. */
export type Outcome = number | 'unscored' | 'failed';

export const createObservation = (model: string, task: string, outcome: Outcome): RewardObservation => ({
  model,
  task,
  success: outcome !== 'failed',
  latency_s: 1,
  quality: typeof outcome === 'number' ? outcome : undefined,
});

interface Totals {
  count: number;
  inputTokens: number;
  outputTokens: number;
}

export class BatchBuilder {
  /** For each task, the totals by outcome and size class, listed in the order of the models. */
  private readonly byTask = new Map<string, Map<Outcome, Totals[]>[]>();

  constructor(private readonly models: readonly { readonly name: string }[]) {}

  /** @param model the position of the model that answered */
  add({ task, inputTokens, outputTokens }: Prompt, model: number, outcome: Outcome): void {
    let byModel = this.byTask.get(task);
    if (!byModel) this.byTask.set(task, (byModel = this.models.map(() => new Map<Outcome, Totals[]>())));
    let bySize = byModel[model].get(outcome);
    if (!bySize) byModel[model].set(outcome, (bySize = []));
    const totals = (bySize[getSizeClass(inputTokens)] ??= { count: 0, inputTokens: 0, outputTokens: 0 });
    totals.count += 1;
    totals.inputTokens += inputTokens;
    totals.outputTokens += outputTokens[model];
  }

  build(): RequestBatch {
    const groups: RequestGroup[] = [];
    for (const [task, byModel] of this.byTask)
      for (const [model, byOutcome] of byModel.entries())
        for (const [outcome, bySize] of byOutcome)
          bySize.forEach(({ count, inputTokens, outputTokens }) => {
            const observation = createObservation(this.models[model].name, task, outcome);
            observation.output_tokens = Math.round(outputTokens / count);
            observation.tokens = Math.round(inputTokens / count) + observation.output_tokens;
            groups.push({ observation, count });
          });
    return groups;
  }
}
