/** The history of one model–task pair, as served by both the coordinator and the node. */
import { memberHistorySchema } from '@secagg/schema/internal/regression-report';
import { QUANTITY_NAMES } from '@secagg/schema/internal/signal/quantities';
import * as z from 'zod';

const time = z.iso.datetime();

const pointSchema = z.object({
  from: time.describe("The time of the point's first round."),
  to: time.describe('The time of its last round.'),
  rounds: z.int().describe('The number of rounds in the values, including carried ones.'),
  is_carried: z
    .literal(true)
    .optional()
    .describe('Present if the point includes a carried value, which covers all the rounds of its span.'),
  estimate: z
    .object({
      value: z.number(),
      low: z.number(),
      high: z.number().nullable().describe('Null if only the lower bound is known.'),
      error: z.number().optional().describe('One standard error, if the interval is symmetric.'),
      total_error: z
        .number()
        .optional()
        .describe("One standard error from noise and sampling, without a percentile's allowance for the knots."),
      unlimited: z.number().optional().describe('The plain mean latency, if the cap of eight medians lowers `value`.'),
      is_range: z
        .boolean()
        .optional()
        .describe('Present if a cost is known only as the range from `low` to `high`. `value` is then the plain mean.'),
    })
    .optional()
    .describe('The value and its 95% interval, in the units of a signal. Absent if the point is a gap.'),
});

const measureSchema = z.object({
  step: z
    .enum(['round', 'day', 'week'])
    .describe('Days and weeks are counted back from the latest round. A carried value can make a point longer.'),
  points: z.array(pointSchema).describe('Oldest first. A pause between rounds is a point without rounds.'),
});

export const pairHistorySchema = z.object({
  pair: z.string(),
  retained: z
    .object({ rounds: z.int(), from: time, to: time })
    .optional()
    .describe('The rounds that the history covers. Absent if there are none.'),
  other_settings_until: time
    .optional()
    .describe("The time of the last round whose bounds, measures or sampling differ from the latest round's."),
  unreadable_rounds: z
    .int()
    .optional()
    .describe('The number of stored rounds that are damaged, and therefore omitted.'),
  members: memberHistorySchema.optional().describe('When members began or stopped contributing, for every pair alike.'),
  measures: z
    .partialRecord(z.enum(QUANTITY_NAMES), measureSchema)
    .describe("The measures that have a value. total_samples is the mean of the point's rounds."),
});

export type HistoryPoint = z.infer<typeof pointSchema>;
export type MeasureHistory = z.infer<typeof measureSchema>;
export type PairHistory = z.infer<typeof pairHistorySchema>;
