/** Declares the conditions of rankings and of the fleet's advice. */
import { defineCondition } from '@secagg/conditions/condition';
import { type RouterNodeStatus } from '@secagg/client';
import { settingName } from '@secagg/host/settings/setting';

type Cause = NonNullable<NonNullable<RouterNodeStatus['routing']>['models'][number]['cause']>;

const CAUSES: Record<Cause, { readonly label: string; readonly remedy: string }> = {
  error: { label: 'errors or timeouts', remedy: "check the provider's status page" },
  rate_limit: { label: 'rate limits', remedy: "raise the provider's rate limit, or add a deployment" },
  account: { label: 'account errors', remedy: "check the provider account's credit and API key" },
  not_found: { label: '"not found" errors', remedy: 'check whether the provider has retired the model' },
  request: { label: 'rejected requests', remedy: "check the caller's requests" },
};

export const modelAvoided = defineCondition<{ model: string; cause: Cause }>({
  reason: 'model_avoided',
  title: 'Routing avoids a failing model',
  summary: 'Routing avoids a model whose calls fail.',
  severity: 'due',
  detail: ({ model, cause }) => `routing is avoiding ${model} because of ${CAUSES[cause].label}`,
  remedies: ({ cause }) => [{ actor: 'gateway_owner', text: CAUSES[cause].remedy }],
});

export const modelFailing = defineCondition<{ model: string; cause: Cause }>({
  reason: 'model_failing',
  title: 'A model is failing',
  summary: "A model's calls fail, at a node that routes no requests.",
  severity: 'note',
  detail: ({ model, cause }) => `the gateway's calls to ${model} are failing because of ${CAUSES[cause].label}`,
  remedies: ({ cause }) => [{ actor: 'gateway_owner', text: CAUSES[cause].remedy }],
});

export const noScores = defineCondition<{ advice: string; isExpected: boolean }>({
  reason: 'no_scores',
  title: 'No scores have arrived',
  summary:
    'In the last 24 hours, the node routed requests but received no [scores](../features/routing.md#exploration-and-scores).',
  severity: ({ isExpected }) => (isExpected ? 'note' : 'due'),
  detail: () => 'no quality scores have arrived in the last 24 hours',
  remedies: ({ advice }) => [{ actor: 'gateway_owner', text: advice }],
});

export const rankingRejected = defineCondition<{ message: string }>({
  reason: 'ranking_rejected',
  title: 'A ranking request was rejected',
  summary: 'The node rejected a ranking request, so the gateway probably used its default model.',
  severity: 'due',
  detail: ({ message }) => `the node rejected a request to rank models: ${message}`,
  remedies: () => [
    { actor: 'gateway_owner', text: 'correct the request, or the setting of the gateway that it comes from' },
  ],
});

export const routedWithoutRankingId = defineCondition({
  reason: 'routed_without_ranking_id',
  title: 'Routed requests are not covered',
  summary:
    "[The privacy guarantee does not cover](../design/privacy-analysis.md#routed-requests) the gateway's routed requests.",
  severity: 'due',
  detail: () =>
    'the gateway calls /v1/rank, but its reports lack the ranking id; the per-request privacy guarantee does ' +
    'not cover its routed requests',
  remedies: () => [
    {
      actor: 'gateway_owner',
      text: 'upgrade the LiteLLM hook or @secagg/ai-sdk, or repeat `ranking_id` in each report',
    },
  ],
});

export const modelNotInCatalogue = defineCondition<{ models: string }>({
  reason: 'model_not_in_catalogue',
  title: 'A model is not in the catalogue',
  summary:
    'The catalogue lacks [a name](connect-your-router.md#names-and-aliases). Ignore this if only your gateway ' +
    'has the model.',
  severity: 'due',
  detail: ({ models }) =>
    `the fleet's results do not apply to these models, because its catalogue lacks them: ${models}`,
  remedies: () => [
    {
      actor: 'node_owner',
      text: `if the fleet uses another name for a model, map the name in ${settingName('aliasesFile')}`,
    },
  ],
});

export const fleetDisagrees = defineCondition<{ isFollowing: boolean }>({
  reason: 'fleet_disagrees',
  title: "The fleet's scores contradict yours",
  summary:
    "The fleet's scores [contradict yours](../features/routing.md#fleet-advice). Judges or traffic differ, or a member " +
    'sends false scores.',
  severity: 'due',
  detail: () => "the fleet's scores contradict this gateway's own, so they count for less",
  remedies: ({ isFollowing }) => [
    { actor: 'gateway_owner', text: 'check your judge and your aliases' },
    { actor: 'operator', text: 'check whether a member sends false scores' },
    ...(isFollowing ? [{ actor: 'node_owner', text: 'set fleetAdvice to verify' } as const] : []),
  ],
});

export const fleetUnverified = defineCondition({
  reason: 'fleet_unverified',
  title: "The fleet's scores are unverified",
  summary: "Routing ignores the fleet's scores, because the gateway has none with which to verify them.",
  severity: 'due',
  detail: () => "this gateway has no scores with which to verify the fleet's advice, so routing ignores that advice",
  remedies: () => [
    { actor: 'gateway_owner', text: 'configure a judge, or set fleetAdvice to follow if you trust every member' },
  ],
});

export const fleetTooNoisy = defineCondition<{ fleet: number; own: number }>({
  reason: 'fleet_too_noisy',
  title: "The fleet's scores are too noisy",
  summary:
    "After six days, the fleet's scores are worth less than half of your own. Only a node that routes reports " +
    'this.',
  severity: 'due',
  detail: ({ fleet, own }) =>
    `the fleet is too small or too noisy to help routing: after noise, its rounds are worth ${fleet} scores, ` +
    `and this gateway has ${own} of its own`,
  remedies: () => [
    {
      actor: 'operator',
      text: 'add members that score their answers; with shared comparisons, the fleet can still detect regressions',
    },
  ],
});
