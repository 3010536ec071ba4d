/** Exports for Secagg's own projects. They are not public, and may change in any release. */
export { SCORED_SHARE } from '@secagg/priors/internal';

export { BoundedMap } from './bounded-map';
export { DEFAULT_AFFINITY_ENTRIES, DEFAULT_AFFINITY_TTL_HOURS } from './pipeline';
export {
  type FleetAdvice,
  fleetAdviceSchema,
  MAX_ID_LENGTH,
  MAX_RESPONSE_IDS,
  type Preference,
  type Price,
  routeAnswerSchema,
  routingDecisionSchema,
  routingStatusSchema,
} from './schemas';

export { BillLedger } from './cost/bill-ledger';
export { type Bill, type BilledCall, type Quote } from './cost/bills';
export { INITIAL_MAX_COST_RATIO, SpendingCeiling } from './cost/ceiling';
export { MIN_OTHER_CALLS } from './cost/cost-cells';

export { matchCandidateNames } from './decide/candidate-names';
export { type Draw } from './decide/exploration';

export { condenseOutcomes } from './health/outcomes';

export { MAX_DECISIONS } from './report/decision-log';
export { type ComparedScore, type Comparison } from './report/gain-totals';
export { findStoredDebt, USAGE_RETENTION_HOURS } from './report/usage-ledger';
export { type ScoreStatus, scoreStatusSchema, usagePeriodSchema, usageReportSchema } from './report/usage-schemas';

export { scoreCandidates } from './score/scoring';
