/**
 * The reasons that a service can be unready. They appear as `reasons` in `/readyz` and the node's `/v1/status`, and as
 * labels of `secure_agg_not_ready`. They are never renamed. Reasons that start with `coordinator_` are based on
 * unsigned responses, so they are only informational and never affect a node's behaviour.
 */
const common = [
  'store_unwritable',
  'documents_stale',
  'documents_expired',
  'not_on_roster',
  'certificate_revoked',
  'certificate_expired',
  'role_missing',
  'key_mismatch',
  'cluster_unknown',
  'members_unknown',
  'too_few_candidates',
] as const;

export const coordinatorReasons = [...common, 'shutting_down', 'plan_conflict'] as const;
export type CoordinatorReason = (typeof coordinatorReasons)[number];

export const routerNodeReasons = [
  ...common,
  'fleet_unknown',
  'not_a_member',
  'own_limits',
  'store_key_missing',
  'coordinator_unreachable',
  'coordinator_tls',
  'coordinator_certificate',
  'coordinator_not_secagg',
  'coordinator_other_release',
  'coordinator_other_fleet',
  'coordinator_outdated',
  'coordinator_refuses',
  'coordinator_unavailable',
] as const;
export type RouterNodeReason = (typeof routerNodeReasons)[number];

/** The reasons that the parent, which adds up cohorts, can be unready. */
export const parentReasons = ['store_unwritable', 'cohort_left_out'] as const;

/** A reason for not being ready, explained for the operator. */
export interface NotReady<Reason extends string = string> {
  readonly reason: Reason;
  /** A description of the problem. */
  readonly detail: string;
  /** The suggested fix. */
  readonly action: string;
}

/**
 * The reasons for deferring a scheduled round. They appear in the coordinator's status and as labels of
 * `secure_agg_rounds_put_off`, and are never renamed.
 */
export const putOffReasons = ['too_few_routers', 'no_decision', 'all_withheld', 'budget', 'low_traffic'] as const;
export type PutOffReason = (typeof putOffReasons)[number];
