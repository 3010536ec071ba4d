/** Derives routing's problems from the node's status. */
import { type RouterNodeStatus as Status } from '@secagg/client';
import { type Problem } from '@secagg/node-feature/warning';

type Cause = NonNullable<NonNullable<Status['routing']>['models'][number]['cause']>;

const MAX_MODELS = 12;
/** A working judge scores one of this many requests with a probability of 99.4%, at the default share of 5%. */
const REQUESTS_UNTIL_SCORE = 100;

export const addProblems = (problems: readonly Problem[], status: Status): Problem[] => [
  ...checkModels(status),
  ...problems,
  ...checkScores(status),
];

const CAUSES: Record<Cause, { readonly label: string; readonly action: string }> = {
  error: { label: 'errors or timeouts', action: "check the provider's status page" },
  rate_limit: { label: 'rate limits', action: "raise the provider's rate limit, or add a deployment" },
  account: { label: 'account errors', action: "check the provider account's credit and API key" },
  not_found: { label: '"not found" errors', action: 'check whether the provider has retired the model' },
  request: { label: 'rejected requests', action: "check the caller's requests" },
};

/** The status lists unhealthy models first. */
const checkModels = ({ routing }: Status): Problem[] =>
  (routing?.models ?? []).slice(0, MAX_MODELS).flatMap(({ model, cause }) =>
    cause === null
      ? []
      : {
          reason: 'model_avoided',
          detail: `routing is avoiding ${model} because of ${CAUSES[cause].label}`,
          action: CAUSES[cause].action,
        },
  );

function checkScores({ scores, fleet_advice: advice }: Status): Problem[] {
  if (!scores?.advice || scores.routed_requests === 0) return [];
  const learnsFromFleet = advice?.mode === 'follow' && advice.fleet_scores > 0;
  return [
    {
      reason: 'no_scores',
      detail: 'no quality scores have arrived in the last 24 hours',
      action: scores.advice,
      severity: learnsFromFleet || scores.routed_requests < REQUESTS_UNTIL_SCORE ? 'note' : 'due',
    },
  ];
}
