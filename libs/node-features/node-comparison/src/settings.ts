/** The node's settings for comparisons. */
import { DEFAULT_LIMITS } from '@secagg/comparison/budget';
import { DEFAULT_RULES, GOALS, MAX_TOLERANCE } from '@secagg/comparison/evaluation';
import { ALL_TRAFFIC } from '@secagg/comparison/logged-call';
import { gatewayUrl } from '@secagg/gateway-client';
import { path } from '@secagg/host/settings/setting';
import * as z from 'zod';

const model = z.string().trim().min(1).max(256);
const share = (max: number, fallback: number) => z.number().min(0).max(max).default(fallback);

export const trafficEntry = z.string().regex(new RegExp(`^(${ALL_TRAFFIC}|(key|team):\\S.*)$`), {
  error: `must be ${ALL_TRAFFIC}, key:ALIAS or team:ALIAS`,
});

export const comparisonSettings = {
  compareTraffic: z
    .array(trafficEntry)
    .min(1)
    .describe(
      'Whose prompts the node may send to the candidates and the judge: `all`, or entries such as `key:ALIAS` and ' +
        '`team:ALIAS`. Without this setting, nothing is compared.',
    )
    .optional(),
  compareGatewayUrl: gatewayUrl
    .meta({ description: 'URL of the OpenAI-compatible gateway through which the node calls models.', kind: 'secret' })
    .optional(),
  compareKeyFile: path(
    "File with the node's key for the gateway (mode 0600 or 0400). Restart after a rotation.",
  ).optional(),
  compareJudge: model.describe('Model that compares two answers. Changing it discards all verdicts.').optional(),
  compareCandidates: z.array(model).min(1).max(64).describe("Models to test, by the gateway's names.").optional(),
  compareGoal: z
    .enum(GOALS)
    .default(DEFAULT_RULES.goal)
    .describe('Whether to recommend the cheapest or the best of the models that proved better and cost no more.'),
  compareTolerance: share(MAX_TOLERANCE, DEFAULT_RULES.tolerance).describe(
    'Acceptable excess of losses over wins, as a share of all comparisons.',
  ),
  compareMaxContradictions: share(1, DEFAULT_RULES.maxContradictions).describe(
    'Share of decisive comparisons in which the judge may contradict itself. 1 disables the check.',
  ),
  compareBudgetShare: share(1, DEFAULT_LIMITS.budgetShare).describe(
    'Share of the bill that tests may cost. The first 28 days are available in advance.',
  ),
  compareMaxUsd: z
    .number()
    .min(0)
    .max(1_000_000)
    .default(DEFAULT_LIMITS.maxUsd)
    .describe('Cap in dollars on all tests since the first one. Raise it to continue testing.'),
  comparePricesFile: path('JSON file with the prices of models, if the gateway does not report them.').optional(),
  shareModels: z
    .array(model)
    .min(2)
    .max(16)
    .refine((models) => new Set(models).size === models.length, { error: 'must not list a model twice' })
    .describe("Models that the node may compare for its fleet, by the gateway's names. Enables shared comparisons.")
    .optional(),
  shareDailyRequests: z
    .int()
    .min(1)
    .max(1_000_000_000)
    .describe('Expected unrouted first turns a day within compareTraffic. Drawing stops at twice this number.')
    .optional(),
  shareDailyComparisons: z
    .int()
    .min(1)
    .max(10_000)
    .default(50)
    .describe('Shared comparisons a day at the expected traffic.'),
  shareMaxPriceUsd: z.number().positive().max(100).default(0.5).describe('Cap in dollars on one shared comparison.'),
  shareKeyFile: path(
    'File with a separate gateway key for shared comparisons. Required if compareCandidates is also set. ' +
      'Restart after a rotation.',
  ).optional(),
};

export type ComparisonSettings = z.output<z.ZodObject<typeof comparisonSettings>> & {
  readonly token?: string | undefined;
  readonly tokenFile?: string | undefined;
  readonly groupAccess: boolean;
};

/** The token is required because forged logs would spend the node's key and manufacture wins. */
const COMMON = ['compareTraffic', 'compareGatewayUrl', 'compareJudge', 'tokenFile'] as const;
const FOR_TESTS = [...COMMON, 'compareKeyFile', 'compareCandidates'] as const;
const FOR_SHARING = [...COMMON, 'shareModels', 'shareDailyRequests'] as const;

type SettingsWith<Name extends keyof ComparisonSettings> = ComparisonSettings &
  Required<Pick<ComparisonSettings, Name>>;
export type EnabledSettings = SettingsWith<(typeof FOR_TESTS)[number]>;
export type SharingSettings = SettingsWith<(typeof FOR_SHARING)[number]>;

/** Returns whether the node runs private tests. */
export const isEnabled = (settings: ComparisonSettings): settings is EnabledSettings =>
  settings.compareTraffic !== undefined && settings.compareCandidates !== undefined;

export const isSharing = (settings: ComparisonSettings): settings is SharingSettings =>
  settings.shareModels !== undefined;

export function checkComparisonSettings(
  settings: ComparisonSettings,
  context: Pick<z.RefinementCtx, 'addIssue'>,
): void {
  const { compareTraffic, compareCandidates, compareKeyFile, shareModels } = settings;
  const missing = new Map<string, string>();
  const requireAll = (names: readonly (keyof ComparisonSettings)[], condition: string): void => {
    for (const name of names) if (settings[name] === undefined) missing.set(name, `is required if ${condition}`);
  };
  if (compareTraffic && (compareCandidates || !shareModels)) requireAll(FOR_TESTS, 'compareTraffic is set');
  if (shareModels) requireAll(compareKeyFile ? FOR_SHARING : [...FOR_SHARING, 'shareKeyFile'], 'shareModels is set');
  if (shareModels && compareCandidates)
    requireAll(['shareKeyFile'], 'shareModels and compareCandidates are set, so that tests cannot exhaust the key');
  if (settings.token !== undefined) missing.delete('tokenFile');
  for (const [name, message] of missing) context.addIssue({ code: 'custom', path: [name], message });
}
