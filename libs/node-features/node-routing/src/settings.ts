/** The settings that only routing reads. The core owns those on which the trial's draw depends. */
import { serviceUrl } from '@secagg/coordinator-api/http/service-url';
import { type FormatSettings } from '@secagg/gateway-formats/settings';
import { count, path } from '@secagg/host/settings/setting';
import { type PriorsPack } from '@secagg/priors';
import { EXPLORATION } from '@secagg/priors/internal/combine';
import { DEFAULT_AFFINITY_ENTRIES, DEFAULT_AFFINITY_TTL_HOURS } from '@secagg/routing/internal/pipeline';
import { fleetAdviceSchema } from '@secagg/routing/internal/schemas';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import * as z from 'zod';

export { INITIAL_MAX_COST_RATIO } from '@secagg/routing/internal/cost/ceiling';

export const routingSettings = {
  affinityTtlHours: count(1, 8760)
    .default(DEFAULT_AFFINITY_TTL_HOURS)
    .describe('Hours after which an idle conversation no longer stays on its model.'),
  affinityEntries: count(1000, 10_000_000)
    .default(DEFAULT_AFFINITY_ENTRIES)
    .describe('Maximum number of conversations and response ids that the node remembers for affinity.'),
  preview: z
    .boolean()
    .default(false)
    .describe(
      'Leaves every request that is not scored on its default model, and reports what routing would gain and cost.',
    ),
  fleetAdvice: fleetAdviceSchema
    .default('verify')
    .describe(
      "With `verify`, the node's own scores can veto the model that the fleet proposes. Use `follow` if you trust " +
        'every member or have no scores.',
    ),
  priorExploration: z
    .number()
    .min(0)
    .max(1)
    .default(EXPLORATION)
    .describe('How much `thompson` choices explore: the spread of the draws as a fraction of the uncertainty.'),
};

export const parentSettings = {
  parentUrl: serviceUrl
    .meta({
      description: 'URL of the parent whose cohort totals count in priors, in the same format as coordinatorUrl.',
      kind: 'secret',
    })
    .optional(),
  parentTokenFile: path("File with the parent's bearer token, if the parent requires one.").optional(),
  parentKey: z
    .string()
    .regex(/^[0-9a-f]{64}$/, { error: 'must be 64 hexadecimal digits, as printed by `secagg identity show`' })
    .describe('Public key of the parent.')
    .optional(),
  parentPollMs: count(1, DAY_MS)
    .default(600_000)
    .describe('Average interval between polls of the parent for new totals.'),
};

export interface RoutingSettings
  extends z.output<z.ZodObject<typeof routingSettings & typeof parentSettings>>, FormatSettings {
  readonly cluster: PriorsPack['cluster'];
  readonly scoredShare: number;
  readonly groupAccess: boolean;
  readonly maxCostRatio: number;
}
