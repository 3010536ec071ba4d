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

// Types that documented signatures use.
export type { Priors } from './health/health';
export type { OutageFailures } from './health/outcomes';
export type { StoredUsage } from './report/usage-ledger';
export type { Conversation, FailureCause, ParsedRequest, RouteEntry } from './schemas';
