/** The aggregated signal, as served by both the coordinator and the node. */
import { type KeyDetails, RewardSignal, type Withheld } from '@secagg/schema';
import { listPublishedKeys } from '@secagg/schema/internal/layout/displayed-values';
import { MAX_LAYOUT_KEYS } from '@secagg/schema/internal/layout/layout';
import { modelProfileSchema } from '@secagg/schema/internal/layout/model-profiles';
import { olderValuesSchema } from '@secagg/schema/internal/layout/older-values';
import { pairProfileSchema } from '@secagg/schema/internal/layout/pair-profiles';
import { createSignalSchema } from '@secagg/schema/internal/signal/signal';
import * as z from 'zod';
import { signalStatusSchema } from './signal-status';
import { routerPrivacySchema, samplingSchema } from './shared-status';

/**
 * The schemas below describe the groups in a published result: how robust aggregation combined and scored them, and
 * which were implausible.
 */
const group = z.int().min(0);

const implausibilitySchema = z.object({
  reason: z.enum(['out_of_range', 'too_many_requests', 'inconsistent', 'spoiled']),
  key: z.string().optional(),
  field: z.string().optional(),
});

const implausibleGroup = implausibilitySchema.extend({ group, routers: z.array(z.string()).readonly() });

/** Groups whose sums honest routers could not have produced, each with the check that failed. */
const implausibleGroupsSchema = z.array(implausibleGroup).min(1).readonly();

export const robustReportShape = z.object({
  combination: z.enum(['median', 'trimmed-mean']),
  /** Groups included in the result. Empty if everything was withheld. */
  combined_groups: z.array(group).readonly(),
  /** Groups whose sums honest routers could not have produced, each with the check that failed. */
  discarded_groups: z.array(implausibleGroup).readonly(),
  /**
   * One entry per decrypted group. Unless the group is implausible, `score` is its distance from the other groups and
   * `largest` is the value that deviates most.
   */
  scores: z
    .array(
      z.object({
        group,
        size: z.int().min(1),
        flagged: z.boolean(),
        implausible: implausibilitySchema.optional(),
        score: z.number().min(0).optional(),
        largest: z.object({ key: z.string(), measure: z.string(), deviation: z.number() }).optional(),
      }),
    )
    .readonly(),
});

export type PublishedRobustReport = z.infer<typeof robustReportShape>;

/** Validates the report without transforming it, which preserves fields added by later releases. */
const robustReportSchema = z.custom<PublishedRobustReport>(
  (value) => robustReportShape.safeParse(value).success,
  'is not a valid robust aggregation report',
);

const privacySchema = z.looseObject({
  unit: z.enum(['router', 'request', 'example']),
  /**
   * The round's zCDP cost, also given as `epsilon` at `delta`. Both are null if the round added no noise and so has no
   * privacy guarantee.
   */
  rho: z.number().nullable(),
  epsilon: z.number().nullable(),
  delta: z.number(),
  /** Present for a sampled round. */
  sampling: samplingSchema.optional(),
  /** The router's cumulative spent and remaining budget across all clusters. Only present in responses from a node. */
  ledger: routerPrivacySchema.optional(),
});

/**
 * A published result: the signal, the standard errors and unclamped values for each model–task pair, the withheld
 * values with reasons, the included and excluded routers, and the round's privacy cost.
 */
export const publishedSignalSchema = z.looseObject({
  signal: createSignalSchema(MAX_LAYOUT_KEYS),
  /** The published pairs that are not in the signal, because their latency was not measured. Absent if there are none. */
  without_latency: z
    .record(z.string(), RewardSignal.omit({ avg_latency: true }))
    .optional()
    .describe(
      'The values of the published pairs that are not in the signal, because GAP-371 requires a measured latency.',
    ),
  details: z.custom<Record<string, KeyDetails>>((value) => typeof value === 'object' && value !== null),
  withheld: z.custom<Withheld[]>((value) => Array.isArray(value)),
  /** Only present for a vector round, whose signal is empty. A node's `vectorResult` returns the elements. */
  vector: z
    .looseObject({
      length: z.int().min(1),
      l2_bound: z.number(),
      resolution: z.number(),
      norm: z.number(),
      standard_error: z.number(),
    })
    .optional(),
  /** The bounds to which each request was clipped. A mean is too low if requests exceed its bound. */
  bounds: z.object({ latency_s: z.number().optional(), cost_usd_per_token: z.number().optional() }).optional(),
  /** `successes` if latencies cover only successful requests. Absent if they cover all requests. */
  latency_of: z.string().optional(),
  /** A pair is decrypted only if about `routers` routers have `requests` requests each, or more have as many in total. */
  pair_minimum: z.object({ routers: z.int(), requests: z.int() }).optional(),
  /** Only present if the request has the parameter `rounds`. */
  pooled: z
    .looseObject({
      /** The rounds in the signal, latest first. */
      rounds: z.array(z.int()),
      /** The requested rounds that could not be added. The reason is `different_settings`, with the round's time, or `no_sums`. */
      skipped: z.array(z.object({ round: z.int(), reason: z.string(), timestamp: z.string().optional() })),
      /** The time of each of `rounds`. Absent if the latest round has no sums. */
      timestamps: z.array(z.string()).optional(),
      /** Each model's values over all tasks, weighted by counted requests. Absent if the latest round has no sums. */
      models: z
        .array(modelProfileSchema)
        .optional()
        .describe(
          "Each model's values over all tasks. Each task is weighted by its counted requests that have the measure, which are limited per router and omit encrypted pairs. The weights differ between models, so compare models only within a task.",
        ),
      /** Each model–task pair's number of rounds and latency distribution. Absent if the latest round has no sums. */
      pairs: z.record(z.string(), pairProfileSchema).optional(),
      /** For each pair that includes only some of `rounds`, their number. A round that a later one carried is included. */
      open_rounds: z.record(z.string(), z.int()).optional(),
      /** The latest values, within 28 days, of the pairs and qualities that no round of the last week publishes. */
      older: z
        .record(z.string(), olderValuesSchema)
        .optional()
        .describe(
          'For each pair or quality that none of the rounds of the last seven days publishes, the values of the latest round within 28 days that does.',
        ),
    })
    .optional(),
  /** The estimates of the model–task pairs whose values were withheld as mostly noise. */
  noisy: z.custom<Record<string, KeyDetails>>((value) => typeof value === 'object' && value !== null).optional(),
  /**
   * The routers whose contributions were included. This field and `left_out` are absent if the node settled the round
   * from an attested outcome.
   */
  participants: z.array(z.string()).optional(),
  left_out: z.array(z.looseObject({ router: z.string(), reason: z.string() })).optional(),
  /** Present only for a stored round whose groups were combined by a median or a trimmed mean. */
  robust: robustReportSchema.optional(),
  /** Only present if honest routers could not have produced the result. The signal is then empty. */
  implausible: implausibleGroupsSchema.optional(),
  /** A later round that had no usable result, with the reasons. Only a node sets `verified_at`. */
  newer_implausible: z
    .looseObject({ round: z.int().min(1), verified_at: z.string().optional(), groups: implausibleGroupsSchema })
    .optional(),
  /** The round's report on the node's own precomputed signals. Only present in responses from such a node. */
  local_signal: signalStatusSchema.optional(),
  privacy: privacySchema,
  /** When the node verified the round, in ISO 8601 format. Only present in responses from a node. */
  verified_at: z.string().optional(),
});

export type PublishedSignal = z.infer<typeof publishedSignalSchema>;

/** Counts the model–task pairs that a result reports. A vector counts as one. */
export const countPublished = (
  published: Pick<PublishedSignal, 'signal' | 'without_latency'> & { readonly vector?: object },
): number => (published.vector ? 1 : listPublishedKeys(published).length);

/** Counts the model–task pairs that were withheld entirely, ignoring pairs with only individual means withheld. */
export const withheldKeys = ({ withheld }: Pick<PublishedSignal, 'withheld'>): number =>
  withheld.filter(({ measure }) => measure === undefined).length;

/**
 * Summarises a result for metrics: when its round closed, and how many model–task pairs were published and withheld.
 * @param knownMs When the result became available. The signal's timestamp is the round's deadline, but a round may
 * close earlier.
 */
export const signalSummary = (
  published: PublishedSignal,
  knownMs = published.verified_at === undefined ? Infinity : Date.parse(published.verified_at),
) => ({
  atMs: Math.min(Date.parse(published.signal.timestamp), knownMs),
  published: countPublished(published),
  withheld: withheldKeys(published),
});
