/** Declares the conditions of the spending ceiling. */
import { defineCondition } from '@secagg/conditions/condition';

export const ceilingWithoutDefault = defineCondition({
  reason: 'ceiling_without_default',
  title: 'Requests name no default model',
  summary: 'Requests name [no default model](../features/spending.md#default-models-without-a-price).',
  severity: 'due',
  detail: () => 'the spending ceiling does not apply to requests that name no default model',
  remedies: () => [{ actor: 'gateway_owner', text: 'send default_model in ranking requests' }],
});

export const ceilingDefaultUnpriced = defineCondition<{ model: string }>({
  reason: 'ceiling_default_unpriced',
  title: 'The default model has no price',
  summary: 'The default model has [no price](../features/spending.md#default-models-without-a-price).',
  severity: 'due',
  detail: ({ model }) =>
    `the default model ${model} has no list price, so the spending ceiling cannot limit the models that have ` +
    'none either, and treats the default model as free until reports show its cost',
  remedies: () => [{ actor: 'gateway_owner', text: "set the models' prices in the gateway" }],
});

export const ceilingDefaultFree = defineCondition<{ model: string }>({
  reason: 'ceiling_default_free',
  title: 'The default model is free',
  summary: 'The default model [is free](../features/spending.md#default-models-without-a-price).',
  severity: 'due',
  detail: ({ model }) =>
    `the default model ${model} is free, so the spending ceiling allows only free models and a free judge`,
  remedies: () => [{ actor: 'gateway_owner', text: 'give the model the price that it costs you to run' }],
});

export const ceilingLimitsScores = defineCondition<{ model: string | undefined }>({
  reason: 'ceiling_limits_scores',
  title: 'The ceiling limits the scores',
  summary: "The ceiling pays for less than half of the judge's scores.",
  severity: 'due',
  detail: ({ model }) =>
    `the judge is expensive compared with ${model}, so the spending ceiling allows under half of the scores`,
  remedies: () => [{ actor: 'gateway_owner', text: 'use a cheaper judge, or raise maxCostRatio' }],
});

export const billsUnknown = defineCondition<{ models: readonly string[] }>({
  reason: 'bills_unknown',
  title: "A model's bills are unknown",
  summary: 'The node [cannot see what a model bills](../features/spending.md#models-without-bills).',
  severity: 'due',
  detail: ({ models }) =>
    `the node cannot see what these models bill, so the spending ceiling gives them no optional traffic: ${models.join(', ')}`,
  remedies: () => [
    {
      actor: 'gateway_owner',
      text:
        "report each call's cost, or set a price and report input and output tokens (streams in the AI SDK may need " +
        "the provider's option includeUsage); then restart the node, or wait a day",
    },
  ],
});

export const ceilingExceeded = defineCondition<{ excessUsd: number }>({
  reason: 'ceiling_exceeded',
  title: 'Spending exceeded the ceiling',
  summary:
    'Routing [exceeded the ceiling](../features/spending.md#when-the-ceiling-is-exceeded) by over 5% in 24 hours.',
  severity: 'due',
  detail: ({ excessUsd }) =>
    `routing spent USD ${Number(excessUsd.toPrecision(3))} more than the spending ceiling in the last 24 hours`,
  remedies: () => [
    {
      actor: 'gateway_owner',
      text: 'check whether the default model was down or ineligible, and whether a candidate is cheap enough',
    },
  ],
});
