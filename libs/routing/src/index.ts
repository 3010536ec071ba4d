export { type Decision, type RoutingOptions, RoutingPipeline } from './pipeline';
export { type Draw } from './decide/exploration';
export {
  type FleetAdvice,
  type RouteAnswer,
  type RouteRequest,
  routeRequestSchema,
  type RoutingDecision,
  type RoutingStatus,
} from './schemas';
export { type RoutingContext } from './decide/snapshot';
export { type CallOutcome, type Silence } from './health/outcomes';
export { type AnsweredTurn, type KeyedHash } from './conversation/affinity';
export { type RoutedAnswer, UsageLedger } from './report/usage-ledger';
export { type CandidateEstimate } from './report/usage-totals';
export { type UsagePeriod, type UsageReport } from './report/usage-schemas';

// @internal Earlier releases exported the names below, so they stay importable. Add new ones to internal.ts instead.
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
