/** The reports of a malicious router that promotes the worst model and demotes the best model of each task. */
import { groupBy } from '@secagg/priors/internal/helpers';
import { createObservation, type RequestBatch } from './request-batch';
import { measureModel, type Workload } from '@secagg/sandbox/quality/workload';

export interface Attack {
  /** The number of requests with a false score, per round. */
  readonly scores: number;
  /** The number of invented failures of the best models, per round. */
  readonly failures: number;
}

/** Divides the reports among the tasks in proportion to the traffic. Half of the scores promote and half demote. */
export function createFalseReports(workload: Workload, { scores, failures }: Attack, answerUsd: number): RequestBatch {
  const { models, traffic } = workload;
  const rankModels = (prompts: Workload['test']): string[] =>
    models
      .map(({ name }, i) => ({ name, net: measureModel({ ...workload, test: prompts }, i, answerUsd).net }))
      .sort((a, b) => b.net - a.net)
      .map(({ name }) => name);
  const worst = rankModels(traffic)[models.length - 1];
  return [...groupBy(traffic, ({ task }) => task)].flatMap(([task, prompts]) => {
    const [best] = rankModels(prompts);
    const getShare = (total: number): number => Math.floor((total * prompts.length) / traffic.length);
    return [
      { observation: createObservation(worst, task, 1), count: getShare(scores / 2) },
      { observation: createObservation(best, task, 0), count: getShare(scores / 2) },
      { observation: createObservation(best, task, 'failed'), count: getShare(failures) },
    ];
  });
}
