/** Derives routing's problems from the node's status. */
import { type RouterNodeStatus as Status } from '@secagg/client';
import { type Condition } from '@secagg/conditions/condition';
import { isRouting } from '@secagg/conditions/layout';
import { modelAvoided, modelFailing, noScores } from './conditions';

const MAX_MODELS = 12;
/** A working judge scores one of this many requests with a probability of 99.4%, at the default share of 5%. */
const REQUESTS_UNTIL_SCORE = 100;

/** The status lists unhealthy models first. */
export function checkModels(status: Status): Condition[] {
  const createCondition = isRouting(status) ? modelAvoided : modelFailing;
  return (status.routing?.models ?? [])
    .slice(0, MAX_MODELS)
    .flatMap(({ model, cause }) => (cause === null ? [] : createCondition({ model, cause })));
}

export function checkScores({ scores, fleet_advice: advice }: Status): Condition[] {
  if (!scores?.advice || scores.routed_requests === 0) return [];
  const learnsFromFleet = advice?.mode === 'follow' && advice.fleet_scores > 0;
  const isExpected = learnsFromFleet || scores.routed_requests < REQUESTS_UNTIL_SCORE;
  return [noScores({ advice: scores.advice, isExpected })];
}
