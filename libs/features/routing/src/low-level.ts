/**
 * The parts of routing that the node and `@secagg/client` are built on, such as `condenseOutcomes` and
 * `routeAnswerSchema`.
 *
 * This list is frozen. Releases have exported every name in it, so none can be removed. A new public name belongs in
 * `index.ts`, and a new name for Secagg's own projects in `internal.ts`.
 */

// The pipeline's defaults, and the formats of its requests, responses and status.
export { DEFAULT_AFFINITY_ENTRIES, DEFAULT_AFFINITY_TTL_HOURS } from './pipeline';
export {
  type Conversation,
  type FailureCause,
  MAX_ID_LENGTH,
  MAX_RESPONSE_IDS,
  type ParsedRequest,
  type Price,
  routeAnswerSchema,
  type RouteEntry,
  routingDecisionSchema,
  routingStatusSchema,
} from './schemas';

// The health of models.
export { type Priors } from './health/health';
export { condenseOutcomes, type OutageFailures } from './health/outcomes';

// Scoring candidates.
export { scoreCandidates } from './score/scoring';

// The decision log and usage reports.
export { MAX_DECISIONS } from './report/decision-log';
export { type StoredUsage, USAGE_RETENTION_HOURS } from './report/usage-ledger';
export { type ScoreStatus, scoreStatusSchema, usagePeriodSchema, usageReportSchema } from './report/usage-schemas';
