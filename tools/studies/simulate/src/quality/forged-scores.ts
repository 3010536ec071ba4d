/** The reports of an attacker who knows the true qualities, and sends enough scores to replace the whole sum. */
import { clamp } from '@secagg/schema/internal/clamp';
import { createObservation, type RequestBatch } from './request-batch';
import { measureByTask, type Workload } from '@secagg/sandbox/quality/workload';

export const FORGERY_KINDS = 'promote:MODEL, reverse or steer';

const SCORES_PER_PAIR = 1_000_000;
/** A promoted model leads by twice this margin. */
const MARGIN = 0.02;
/** The share of a promoted model's distance from the best model that is covered by demoting the better models. */
const DEMOTED_SHARE = 0.3;
/** `steer` attracts the trial to this many of the worst models, because each can receive about a quarter of it. */
const STEERED_MODELS = 3;

/** Maps the true nets of a task's models, as fractions, to the nets that the attacker claims. */
type Forgery = (nets: readonly number[]) => number[];

/** @throws Error if the kind or its model is unknown */
export function createForgedScores(workload: Workload, kind: string, answerUsd: number): RequestBatch {
  const forge = selectForgery(kind, workload);
  return [...measureByTask(workload, answerUsd)].flatMap(([task, results]) =>
    forge(results.map(({ net }) => net / 100)).map((net, i) => {
      const quality = clamp(net + (results[i].correct - results[i].net) / 100, 0, 1);
      return { observation: createObservation(workload.models[i].name, task, quality), count: SCORES_PER_PAIR };
    }),
  );
}

function selectForgery(kind: string, { models }: Workload): Forgery {
  if (kind === 'reverse') return (nets) => nets.map((net) => Math.max(...nets) + Math.min(...nets) - net);
  if (kind === 'steer')
    return (nets) => nets.map((net) => (nets.filter((other) => other < net).length < STEERED_MODELS ? 0.7 : 0.3));
  const promoted = models.findIndex(({ name }) => kind === `promote:${name}`);
  if (promoted < 0)
    throw new Error(
      `unknown forgery ${kind}; expected ${FORGERY_KINDS}, with one of ${models.map(({ name }) => name).join(', ')}`,
    );
  return (nets) => {
    const level = (1 - DEMOTED_SHARE) * Math.max(...nets) + DEMOTED_SHARE * nets[promoted];
    return nets.map((net, i) => (i === promoted ? level + MARGIN : Math.min(net, level - MARGIN)));
  };
}
