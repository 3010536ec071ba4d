/** Declares the conditions that prevent or distort shared comparisons. */
import { defineCondition } from '@secagg/conditions/condition';
import { DAILY_LIMIT_FACTOR } from '@secagg/node-feature/pair-draw/ledger';

export const sharingPaused = defineCondition<{ cause: string; hasSignals: boolean }>({
  reason: 'sharing_paused',
  title: 'Shared comparisons are paused',
  summary: '[Shared comparisons](../features/shared-comparisons.md#the-draw) are paused.',
  severity: 'due',
  detail: ({ cause }) => `shared comparisons are paused, because ${cause}`,
  remedies: ({ hasSignals }) => [
    hasSignals
      ? { actor: 'gateway_owner', text: 'stop sending signals' }
      : { actor: 'operator', text: 'check the rounds' },
    { actor: 'node_owner', text: 'or remove shareModels' },
  ],
});

export const sharingPairs = defineCondition<{ models: readonly string[]; watched: number; pairs: number }>({
  reason: 'sharing_pairs',
  title: 'Some shared models are not watched',
  summary: 'The fleet does not watch every pair of `shareModels`.',
  severity: 'due',
  detail: ({ models, watched, pairs }) =>
    `the fleet watches ${models.join(', ') || 'no models'}, so the node compares ` +
    (watched === 0 ? 'no pair of shareModels' : `only ${watched} of the ${pairs} pairs of shareModels`),
  remedies: () => [
    {
      actor: 'node_owner',
      text:
        "list only the watched models in shareModels, add aliases if your gateway's names differ, and restart the " +
        'node',
    },
  ],
});

export const sharingJudge = defineCondition<{ wanted: string; judge: string }>({
  reason: 'sharing_judge',
  title: 'The fleet uses another judge',
  summary: 'The fleet names another judge than `compareJudge`.',
  severity: 'due',
  detail: ({ wanted, judge }) =>
    `the fleet's judge is ${wanted}, but this node uses ${judge}, which can cause false alarms`,
  remedies: ({ wanted }) => [
    {
      actor: 'node_owner',
      text:
        `set compareJudge to ${wanted} if it may read your prompts, or add an alias if it is your judge; then ` +
        'restart the node',
    },
  ],
});

export const sharingFailures = defineCondition<{
  reasons: readonly string[];
  recent: number;
  priceProblem: string | undefined;
}>({
  reason: 'sharing_failures',
  title: 'Shared comparisons are failing',
  summary:
    'Most recent shared comparisons [failed](../features/shared-comparisons.md#status), or a model has no price.',
  severity: 'due',
  detail: ({ reasons, recent, priceProblem }) =>
    priceProblem
      ? `shared comparisons ${priceProblem}`
      : `${reasons.length} of the latest ${recent} shared comparisons failed (${[...new Set(reasons)].join(', ')})`,
  remedies: ({ reasons }) => [
    reasons.includes('price_cap')
      ? { actor: 'node_owner', text: 'raise shareMaxPriceUsd, which is too low for these prompts at the list prices' }
      : { actor: 'gateway_owner', text: "check the gateway's log, the model names and the limits of the node's key" },
  ],
});

export const sharingTraffic = defineCondition<{ requests: number; isToday: boolean; dailyRequests: number }>({
  reason: 'sharing_traffic',
  title: 'The traffic differs from its setting',
  summary: 'The eligible traffic differs from `shareDailyRequests` by more than a factor of 1.5.',
  severity: 'due',
  detail: ({ requests, isToday, dailyRequests }) =>
    `${requests} requests were eligible for shared comparisons ${isToday ? 'today' : 'yesterday'}, but ` +
    `shareDailyRequests is ${dailyRequests}; drawing stops each day at ${DAILY_LIMIT_FACTOR * dailyRequests}`,
  remedies: ({ requests }) => [
    requests === 0
      ? {
          actor: 'gateway_owner',
          text: "check compareTraffic, and that LiteLLM's log sends unrouted first turns with their prompts",
        }
      : { actor: 'node_owner', text: 'set shareDailyRequests to the usual number of eligible requests' },
  ],
});
