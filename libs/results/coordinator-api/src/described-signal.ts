/**
 * Describes a published result in full, for the OpenAPI documents. Clients validate with `publishedSignalSchema`, which
 * does not examine these parts, so that they accept the results of other releases.
 */
import { type KeyDetails, type Withheld } from '@secagg/schema';
import { percentileShape } from '@secagg/schema/internal/layout/model-profiles';
import { spansSchema } from '@secagg/schema/internal/layout/served-spans';
import { CONTINUOUS_MEASURES, SIGNAL_MEASURES } from '@secagg/schema/internal/signal/measures';
import * as z from 'zod';
import { publishedSignalSchema, robustReportShape } from './published-signal';

/** Makes the type check fail if a field is added to `T` but not to its description. */
type Shape<T> = { [Name in keyof Required<T>]: z.ZodType<T[Name]> };

const mean = z.enum(SIGNAL_MEASURES.map((measure) => measure.mean));
const { latency_p50, latency_p95, latency_intervals, ...otherPercentiles } = percentileShape;

/** Unlike the values in a signal, these can be negative or fractional. */
const statistics = z.object({
  success_rate: z.number(),
  avg_latency: z.number(),
  total_samples: z.number(),
  quality_score: z.number().optional(),
  cost_efficiency: z.number().optional(),
} satisfies Shape<KeyDetails['unclamped']>);

const keyDetails = z.looseObject({
  standard_errors: statistics.describe("The standard deviation of each value's error due to noise."),
  unclamped: statistics.describe('The estimates before counts are rounded and means are clamped.'),
  clamped: z.array(mean).describe('The means that were clamped.'),
  latency_withheld: z
    .literal(true)
    .optional()
    .describe(
      'Present if the latency was not measured. The pair is then in without_latency, or its avg_latency is a pessimistic substitute.',
    ),
  quality_samples: z.number().optional().describe('The noisy number of scores behind quality_score.'),
  latency_p50,
  latency_p95,
  latency_intervals,
  latency_limit_s: z
    .number()
    .optional()
    .describe('avg_latency counts slower requests as this many seconds, which is eight medians.'),
  visible_latency_s: z
    .number()
    .optional()
    .describe('If only a lower bound is known, the mean of the requests that stand out from the noise.'),
  cost_range: z
    .object({ low: z.number(), high: z.number().nullable() })
    .optional()
    .describe(
      'Replaces cost_efficiency if the mean depends on requests far above the median. `high` is null if the noise could hide many such requests. In USD per token.',
    ),
  cost_limit_usd_per_token: z.number().optional().describe('The requests that cost more than this cause cost_range.'),
  clipped: z
    .partialRecord(mean, z.object({ share: z.number(), raise: z.string() }))
    .optional()
    .describe(
      'The means that are only lower bounds, because the routers clipped this share of their values. `raise` names the options that set the bound.',
    ),
  ...otherPercentiles,
  highest_knots: z
    .partialRecord(mean, z.number())
    .optional()
    .describe('For each mean from a histogram, the value above which it omits rare requests.'),
  spans: spansSchema.optional(),
} satisfies Shape<KeyDetails>);

const withheld = z.looseObject({
  key: z.string(),
  measure: z
    .enum([...CONTINUOUS_MEASURES.map((measure) => measure.mean), 'speed_p50'])
    .optional()
    .describe('Absent if the whole model–task pair is withheld.'),
  reason: z.enum([
    'no_samples',
    'noise',
    'few_routers',
    'few_suppliers',
    'few_groups',
    'spoiled_groups',
    'implausible',
    'lower_bound',
    'range',
  ]),
} satisfies Shape<Withheld>);

export const describedSignalSchema = publishedSignalSchema.extend({
  details: z
    .record(z.string(), keyDetails)
    .describe('The statistics of each model–task pair in the signal or in without_latency.'),
  withheld: z.array(withheld),
  noisy: z
    .record(z.string(), keyDetails)
    .optional()
    .describe('The estimates of the model–task pairs whose values were withheld as mostly noise.'),
  robust: robustReportShape.optional(),
});
