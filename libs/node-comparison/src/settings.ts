/** The node's settings for comparisons. */
import { ALL_TRAFFIC, DEFAULT_LIMITS, DEFAULT_RULES, GOALS, MAX_TOLERANCE } from '@secagg/comparison';
import { gatewayUrl } from '@secagg/gateway-client';
import { path } from '@secagg/host';
import { z } from 'zod';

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
  compareKeyFile: path("File with the node's key for the gateway (mode 0600 or 0400).").optional(),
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
};

export type ComparisonSettings = z.output<z.ZodObject<typeof comparisonSettings>> & {
  readonly tokenFile?: string | undefined;
  readonly groupAccess: boolean;
};

/** The token is required because forged logs would spend the node's key and manufacture wins. */
const REQUIRED = ['compareGatewayUrl', 'compareKeyFile', 'compareJudge', 'compareCandidates', 'tokenFile'] as const;

export type EnabledSettings = ComparisonSettings &
  Required<Pick<ComparisonSettings, 'compareTraffic' | (typeof REQUIRED)[number]>>;

export const isEnabled = (settings: ComparisonSettings): settings is EnabledSettings =>
  settings.compareTraffic !== undefined;

export function checkComparisonSettings(
  settings: ComparisonSettings,
  context: Pick<z.RefinementCtx, 'addIssue'>,
): void {
  for (const name of settings.compareTraffic ? REQUIRED : [])
    if (settings[name] === undefined)
      context.addIssue({ code: 'custom', path: [name], message: 'is required if compareTraffic is set' });
}
