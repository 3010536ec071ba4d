/** Declares the conditions that prevent recommendations. */
import { formatDollars } from '@secagg/comparison/format';
import { defineCondition } from '@secagg/conditions/condition';

export const comparisonSkips = defineCondition<{ eligible: number; skipped: number; causes: readonly string[] }>({
  reason: 'comparison_skips',
  title: 'Most requests cannot be compared',
  summary:
    'Most requests [cannot be compared](../features/compare.md#which-requests-are-compared), so a recommendation may not ' +
    'apply to them.',
  severity: 'due',
  detail: ({ eligible, skipped, causes }) =>
    `comparisons cover only ${eligible} of ${eligible + skipped} requests. ${causes.slice(0, 3).join(' ').slice(0, -1)}`,
  remedies: () => [
    { actor: 'gateway_owner', text: 'apply a recommendation only to the kind of requests that were compared' },
  ],
});

export const comparisonUnpriced = defineCondition<{ models: readonly string[]; cause: string | undefined }>({
  reason: 'comparison_unpriced',
  title: 'A model has no price',
  summary: 'The judge or a candidate has [no price](../features/compare.md#prices).',
  severity: 'due',
  detail: ({ models, cause }) =>
    `comparisons cannot use ${models.join(', ')}, because ${cause ?? 'the gateway reports no price'}`,
  remedies: () => [
    { actor: 'node_owner', text: "check the gateway, the node's key and the model names, or set comparePricesFile" },
  ],
});

export const comparisonCallsFailing = defineCondition<{ causes: readonly string[] }>({
  reason: 'comparison_calls_failing',
  title: 'Comparison calls are failing',
  summary: 'Calls to a model failed repeatedly, and are paused for up to an hour.',
  severity: 'due',
  detail: ({ causes }) => `comparisons are delayed, because ${causes.join(', and ')}`,
  remedies: () => [{ actor: 'gateway_owner', text: "check the gateway's log, and the limits of the node's key" }],
});

export const comparisonJudge = defineCondition<{ judge: string; state: string; isCutOff: boolean; model: string }>({
  reason: 'comparison_judge',
  title: 'The judge is unreliable',
  summary: '[The judge](../features/compare.md#the-judge) is inconsistent, unreadable or cut off by the output limit.',
  severity: 'due',
  detail: ({ judge, state, isCutOff, model }) =>
    `the verdicts of ${judge} are ${isCutOff ? 'cut off by the output limit' : state}, so there is no ` +
    `recommendation for ${model}`,
  remedies: ({ isCutOff }) => [
    { actor: 'node_owner', text: `set compareJudge to ${isCutOff ? 'a model that reasons less' : 'a stronger model'}` },
  ],
});

export const comparisonCap = defineCondition<{ maxUsd: number; assumedUsd: number | undefined }>({
  reason: 'comparison_cap',
  title: 'The spending cap is reached',
  summary: 'Tests have stopped, because [the cap](../features/compare.md#what-the-tests-cost) is spent.',
  severity: 'due',
  detail: ({ maxUsd, assumedUsd }) =>
    `the cap of ${formatDollars(maxUsd)} prevents further tests, so recommendations may become outdated` +
    (assumedUsd
      ? `; the node was restored from a backup, and assumes that it had spent ${formatDollars(assumedUsd)}`
      : ''),
  remedies: () => [{ actor: 'node_owner', text: 'raise compareMaxUsd' }],
});

export const comparisonNotSaved = defineCondition({
  reason: 'comparison_not_saved',
  title: 'Comparisons cannot be stored',
  summary: 'Tests have stopped, because the disk rejects writes.',
  severity: 'due',
  detail: () => 'comparisons are paused, because the node cannot store their spending',
  remedies: () => [{ actor: 'node_owner', text: 'check the free space and the permissions of the data directory' }],
});
