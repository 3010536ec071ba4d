/** Schemas of the coordinator's JSON responses. They stay in one file because they are one list, without logic. */
import { type Mean } from '@secagg/schema';
import { clusterHash } from '@secagg/schema/internal/messages/fields';
import { type SIGNAL_MEASURES } from '@secagg/schema/internal/signal/measures';
import * as z from 'zod';
import { documentsStatusSchema, dueSchema, samplingSchema, regressionStatusSchema } from '../shared-status';

type AllMeans = readonly Mean[] & Pick<typeof SIGNAL_MEASURES, 'length'>;

const time = z.iso.datetime();

/** One entry in a cluster's round list. */
export const listedRoundSchema = z.looseObject({
  round: z.int().min(1),
  phase: z.string(),
  /** Null while the round is in progress. */
  finished_at: time.nullable(),
  contributions: z.int().min(0),
  /** Whether step-by-step progress is still available for the round. */
  has_progress: z.boolean(),
  /** Why the round produced no result, and the suggested fix. Null for all other rounds. */
  advice: z.looseObject({ reason: z.string(), detail: z.string(), action: z.string() }).nullable(),
  /** Null unless the round was published. */
  result: z
    .looseObject({
      participants: z.int().min(0),
      left_out: z.int().min(0),
      /** Null if the round added no noise. */
      epsilon: z.number().nullable(),
      rho: z.number().nullable(),
      sampling: samplingSchema.optional(),
      keys: z.int().min(0),
      withheld: z.int().min(0),
      /** The withheld pairs that too few routers used. Absent if there are none. */
      closed: z.int().min(1).optional(),
      /** True if honest routers could not have produced this result. */
      implausible: z.boolean(),
    })
    .nullable(),
});

export type ListedRound = z.infer<typeof listedRoundSchema>;

export const roundListSchema = z.looseObject({
  cluster: z.string(),
  /** Newest first. */
  rounds: z.array(listedRoundSchema),
  /** The `before` value for the next page, or null on the last page. */
  next_before: z.int().min(1).nullable(),
});

export type RoundList = z.infer<typeof roundListSchema>;

export type Due = z.infer<typeof dueSchema>;

const declineSchema = z
  .string()
  .optional()
  .describe("why the router's node declined rounds at its last contact: consent, budget or limits");

/**
 * Fleet overview. Only logged-in callers see which parties are online. Other callers get null in those fields, and
 * numbers instead of names.
 */
export const overviewSchema = z.looseObject({
  id: z.string(),
  fleet: z.string(),
  /** The current time on the service's clock. Use it as the base for countdowns. */
  now: time,
  /** Items that need attention, most urgent first. Empty if the fleet is healthy. */
  due: z.array(dueSchema),
  documents: documentsStatusSchema.extend({
    ends: time.describe('when the policy or the roster expires, whichever is earlier'),
  }),
  /** Number of routers on the roster. */
  routers: z.int().min(0),
  /**
   * The last contact of each router and committee candidate, for logins and operators. `in_contact` is null while the
   * node may still be reconnecting to a coordinator that has just started.
   */
  contacts: z
    .array(
      z.looseObject({
        party: z.string(),
        last_seen: time.nullable(),
        in_contact: z.boolean().nullable(),
        declines: declineSchema,
        version: z
          .string()
          .nullable()
          .optional()
          .describe('only for a router: the release that it last stated, or null'),
      }),
    )
    .optional(),
  executable: z
    .string()
    .optional()
    .describe('for logins and operators: how the operator runs `secagg`, if that is not the plain command'),
  /** `members` or `anyone`. */
  readers: z.string(),
  /**
   * From the policy: the committee size, the votes needed to decide a round, and the members needed to decrypt a sum.
   */
  committee: z.looseObject({ seats: z.int().min(1), to_decide: z.int().min(1), to_open: z.int().min(1) }),
  /** The active committee, or null if there is none. */
  epoch: z
    .looseObject({
      epoch: z.int().min(1),
      not_after: time,
      /**
       * Liveness of each member. `answers` is true if the member still polls for work, and null if the coordinator has
       * not been running long enough to know. `idle` is true if the member polls but has not reported on a round that
       * is waiting for it.
       */
      members: z.array(
        z.looseObject({
          party: z.string(),
          last_seen: time.nullable(),
          answers: z.boolean().nullable(),
          idle: z.boolean().optional(),
        }),
      ),
    })
    .nullable(),
  clusters: z.array(
    z.looseObject({
      cluster: z.string(),
      /** The configured display name, if any. Only shown to logged-in callers. */
      name: z.string().optional(),
      /** True if this coordinator starts rounds for the cluster, false if the cluster only appears in the policy. */
      planned: z.boolean(),
      /**
       * Number of eligible routers. `waiting` counts those now waiting for a round, and `needed` is the minimum for
       * one.
       */
      routers: z.int().min(0),
      waiting: z.int().min(0).nullable(),
      needed: z.int().min(1),
      /** False if `secagg round start` would fail now, or cut short the wait for a node. */
      can_start: z.boolean(),
      can_succeed: z
        .boolean()
        .optional()
        .describe('false if a `broken` problem prevents the next round from producing a result'),
      /** Null before the first round. */
      latest: listedRoundSchema.nullable(),
      /** The round whose result is being served, which may not be the latest. */
      published: listedRoundSchema.nullable().optional(),
      /** Remaining fraction of the privacy budget. Null if no rounds are planned or a round added no noise. */
      budget_left: z.number().min(0).max(1).nullable(),
      /** Absent until a round has published model–task pairs. `due` describes each regression. */
      regressions: regressionStatusSchema.optional(),
      first_steps: z
        .array(
          z.looseObject({
            text: z.string(),
            command: z.array(z.string()).optional().describe('the arguments of the `secagg` command for this step'),
            examples: z.array(z.string()).optional().describe('shell commands that send example data to a local fleet'),
          }),
        )
        .optional()
        .describe('the steps that lead to a first usable result; absent if there is one, or if a problem blocks it'),
      /** Earliest start of the next automatic round, or null if none is scheduled. */
      next: time.nullable(),
    }),
  ),
});

export type Overview = z.infer<typeof overviewSchema>;

/** One step of a round, including the parties that it is waiting for. */
const stepSchema = z.looseObject({
  step: z.enum(['contributions', 'reports', 'votes', 'answers', 'audits']),
  /** `skipped` means that the round ended before this step. */
  state: z.enum(['pending', 'running', 'done', 'failed', 'skipped']),
  /** Number of parties that have completed the step. The round continues once it reaches `needed`. */
  count: z.int().min(0),
  needed: z.int().min(0),
  started_at: time.nullable(),
  ended_at: time.nullable(),
  /** `missing`: the party did not respond before the step ended. `wrong`: the party provably signed false data. */
  parties: z.array(z.looseObject({ party: z.string(), state: z.enum(['done', 'waiting', 'missing', 'wrong']) })),
  /** Number of parties omitted because the list was truncated. */
  more: z.int().min(0),
});

export const roundProgressSchema = z.looseObject({
  cluster: z.string(),
  round: z.int().min(1),
  phase: z.string(),
  /** The current time on the service's clock. */
  now: time,
  announced_at: time,
  /** Contributions are accepted until this time. */
  deadline: time,
  /** The reason why committee members were asked to abort the round. */
  reason: z.string().nullable(),
  steps: z.array(stepSchema),
});

export type RoundProgress = z.infer<typeof roundProgressSchema>;

export type RoundStep = RoundProgress['steps'][number];

/** Totals from the coordinator's privacy ledger for one cluster. */
const ledgerTotals = z.looseObject({
  budget: z
    .number()
    .describe(
      'limit on the total cost of all rounds in the window, or with `event` on the cost charged to one request',
    ),
  spent: z.number().describe('total cost of all rounds in the window'),
  open: z.number().describe('part of `spent` that is charged at worst-case cost for rounds not yet decided'),
  request: z.number().describe('highest cost charged to a single request in the window'),
  remaining: z.number(),
});

const shareOnDay = z.looseObject({ day: z.iso.date(), left: z.number().min(0).max(1) });

/** Remaining fraction of the budget at the end of each day. */
const budgetOutlookSchema = z.looseObject({
  past: z.array(shareOnDay),
  ahead: z
    .array(shareOnDay)
    .describe('projection from today, based on the schedule or, if there is none, on recent days'),
  runs_out: z.iso
    .date()
    .nullable()
    .describe('first day (UTC) on which a round would be rejected; null if not within the window or a year'),
});

export type BudgetOutlook = z.infer<typeof budgetOutlookSchema>;

export const clusterBudgetSchema = z.looseObject({
  cluster: clusterHash,
  protects: z.enum(['window', 'event']).describe('scope of the budget'),
  protected: z.string().describe('the privacy guarantee in one sentence'),
  without_noise: z
    .int()
    .min(1)
    .nullable()
    .optional()
    .describe('a round in the window that published exact values, which voids the guarantee regardless of the budget'),
  rho: ledgerTotals,
  epsilon: ledgerTotals.extend({ delta: z.number() }),
  /** Present if the window contains a sampled round. */
  sampling: samplingSchema.optional(),
  window_days: z.int().nullable().describe('null if the window is unlimited'),
  rounds: z.int(),
  remaining_rounds: z
    .int()
    .min(0)
    .nullable()
    .optional()
    .describe('further rounds that the budget covers at their full charge; null if unlimited or unknown'),
  next_round_rho: z.number().nullable().describe('null if the next round adds no noise or would be rejected'),
  refusal: z.looseObject({ code: z.string(), available_at: time.nullable() }).nullable(),
  outlook: budgetOutlookSchema.nullable().optional().describe('null if costs do not accumulate across rounds'),
  forecast: z
    .looseObject({
      charge_rho: z.number().describe('worst-case cost that the next round needs in order to start'),
      cost_rho: z.number().describe('expected final cost of the next round'),
      every_ms: z.number().min(1).nullable().describe('average interval between rounds; null without a schedule'),
      pacing: z.string().describe('`spread` or `decay` if rounds always fit the budget, and otherwise `none`'),
    })
    .nullable()
    .optional()
    .describe('the expected spending; null if rounds have no noise, cannot be planned, or stop after `maxRounds`'),
  warnings: z.array(z.string()).describe('conflicts between the configured rounds and the policy'),
});

export type ClusterBudget = z.infer<typeof clusterBudgetSchema>;

/** The routers in a cluster, with their connectivity and any problems that need an operator's attention. */
export const clusterRoutersSchema = z.looseObject({
  cluster: z.string(),
  rounds: z.array(z.int().min(1)).optional().describe('the latest 12 published rounds, oldest first'),
  routers: z.array(
    z.looseObject({
      router: z.string(),
      organisation: z.string(),
      /** When the router's certificate expires. `is_due` is true if it should be renewed. */
      ends: time,
      is_due: z.boolean(),
      /** Whether the router has polled for a round in the last two minutes. */
      in_contact: z.boolean(),
      declines: declineSchema,
      /** The last contact with any replica, or null if none is known. */
      last_seen: time.nullable(),
      version: z.string().nullable(),
      refusals: z.int().min(0).describe('number of rejected contributions submitted under this router id'),
      last_refusal: z.looseObject({ code: z.string(), detail: z.string(), at: time }).nullable(),
      attendance: z
        .array(z.string().nullable())
        .optional()
        .describe(
          'for each of `rounds`: included, missed, offline, declined, round_full, group_too_small, joined_late, or ' +
            'null if the round did not expect the router',
        ),
      invalid_input: z
        .looseObject({ is_excluded: z.boolean().describe('whether the policy excludes the router from later rounds') })
        .optional()
        .describe('present if the router is proven to have sent an invalid input with its current key'),
    }),
  ),
});

/** Whether a published round includes a router, or why it does not. `missed` means that the cause is unknown. */
export type RoundAttendance =
  | 'included'
  | 'missed'
  | 'offline'
  | 'declined'
  | 'round_full'
  | 'group_too_small'
  | 'joined_late';

export type ClusterRouters = z.infer<typeof clusterRoutersSchema>;

/** The metrics that can be tracked across a cluster's recent published rounds. */
export const trendMeasures = [
  'success_rate',
  'avg_latency',
  'quality_score',
  'cost_efficiency',
] as const satisfies AllMeans;

export type TrendMeasure = (typeof trendMeasures)[number];

export const trendsSchema = z.looseObject({
  cluster: z.string(),
  measure: z.enum(trendMeasures),
  /** The latest round's `latency_of`, in a trend of latency. Entries from before it last changed are null. */
  latency_of: z.string().optional(),
  /** Oldest first. */
  rounds: z.array(z.looseObject({ round: z.int().min(1), at: time })),
  /** One entry per round for each `model:task`. An entry is null if the pair was withheld or not in the catalogue. */
  keys: z.record(
    z.string(),
    z.array(z.tuple([z.number().describe('the value'), z.number().describe('standard error due to noise')]).nullable()),
  ),
  /**
   * Request count for each entry of `keys`, or null if its error already includes sampling error. For quality, it is
   * the number of scores, if the coordinator still has the round's sums.
   */
  requests: z.record(z.string(), z.array(z.number().nullable())).optional(),
  /** The pairs whose mean latency is lowered by its cap in any of the rounds. Absent if there are none. */
  limited: z.array(z.string()).optional(),
  /**
   * One entry per round for each pair whose cost is only a range in some round. The entry in `keys` is then null. Absent
   * if there are no such pairs.
   */
  ranges: z
    .record(
      z.string(),
      z.array(z.tuple([z.number().describe('the lower end'), z.number().describe('the upper end')]).nullable()),
    )
    .optional(),
  carried_from: z
    .record(z.string(), z.array(z.int().nullable()))
    .optional()
    .describe(
      "For each pair with a carried value, one entry per round: the first round of that value's span, or null.",
    ),
});

export type Trends = z.infer<typeof trendsSchema>;

/** The coordinator's list of pending certificate requests. */
export const waitingEnrolmentsSchema = z.looseObject({
  enrolments: z.array(
    z.looseObject({
      id: z.string(),
      /** `join` if authorised by an invitation, `renew` if authorised by the previous certificate. */
      kind: z.string(),
      organisation: z.string(),
      roles: z.array(z.string()),
      /** The operator who issued the invitation, or null for a renewal. */
      invited_by: z.string().nullable(),
      /** Hex-encoded, as printed by `secagg join`. */
      public_key: z.string(),
      at: z.string(),
      /** The base64-encoded request, which contains the fields above and their signatures. */
      request: z.string(),
    }),
  ),
});

export type WaitingEnrolments = z.infer<typeof waitingEnrolmentsSchema>['enrolments'];

export const latestRoundSchema = z.looseObject({
  cluster: z.string().optional(),
  round: z.int().min(1),
  phase: z.string(),
  contributions: z.int().optional(),
  /** Deadline for contributions. Only present while the round is in progress. */
  deadline_ms: z.int().optional(),
  /** The reason why committee members were asked to abort the round. */
  reason: z.string().optional(),
  /**
   * For rounds scheduled at an interval: when the coordinator will start the next round. `put_off` explains any delay
   * beyond one interval.
   */
  next: z
    .looseObject({
      at_ms: z.int(),
      put_off: z.looseObject({ reason: z.string(), detail: z.string(), intervals: z.int() }).optional(),
    })
    .optional(),
  /** True if the cluster has periods, but only an operator starts its rounds. */
  manual: z.boolean().optional(),
  /** The oldest roster that a round in progress names. Absent if there is no such round. */
  oldest_roster_version: z.int().min(1).optional(),
});
export type LatestRound = z.infer<typeof latestRoundSchema>;

export const coordinatorEvidenceSchema = z.looseObject({
  evidence: z.array(
    z.looseObject({
      id: z.string(),
      kind: z.string(),
      party: z.string(),
      serial: z.int(),
      cluster: z.string().optional(),
      round: z.int().optional(),
      epoch: z.int().optional(),
      at: z.string(),
      excluded: z.boolean(),
    }),
  ),
});
export type EvidenceEntry = z.infer<typeof coordinatorEvidenceSchema>['evidence'][number];

export const descriptionSchema = z.looseObject({ info: z.looseObject({ title: z.string(), version: z.string() }) });
export interface ServiceDescription {
  readonly title: string;
  /** The API version. */
  readonly version: string;
}
