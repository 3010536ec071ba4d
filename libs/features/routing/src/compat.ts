/**
 * Undocumented names that earlier releases exported, and that must therefore stay importable. This list is frozen: add
 * a public name to `index.ts`, and a name for Secagg's own projects to `internal.ts`.
 */
export { MAX_DECISIONS } from './report/decision-log';
export { type Priors } from './health/health';
export { condenseOutcomes, type OutageFailures } from './health/outcomes';
export { DEFAULT_AFFINITY_ENTRIES, DEFAULT_AFFINITY_TTL_HOURS } from './pipeline';
export { SCORED_SHARE } from '@secagg/priors/internal';
export {
  type Conversation,
  conversationSchema,
  type FailureCause,
  failureCauseSchema,
  type Health,
  healthSchema,
  MAX_ID_LENGTH,
  MAX_RESPONSE_IDS,
  type ModelHealth,
  modelHealthSchema,
  type ParsedRequest,
  type Preference,
  preferenceSchema,
  type Price,
  priceSchema,
  routeAnswerSchema,
  type RouteEntry,
  routeEntrySchema,
  type RouteReason,
  routeReasonSchema,
  routingDecisionSchema,
  routingStatusSchema,
} from './schemas';
export { scoreCandidates } from './score/scoring';
export { type StoredUsage, USAGE_RETENTION_HOURS } from './report/usage-ledger';
export { type ScoreStatus, scoreStatusSchema, usagePeriodSchema, usageReportSchema } from './report/usage-schemas';
