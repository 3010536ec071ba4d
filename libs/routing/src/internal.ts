/** Exports for Secagg's own projects. They are not public, and may change in any release. */
export { matchCandidateNames } from './candidate-names';
export { computePublishedPriors, computePublishedPriorsInSteps, type PublishedPriors } from './published-priors';
export { type FleetAdvice, fleetAdviceSchema } from './schemas';
export { drawIndex, tabulateTrial, TRIAL_FRACTION } from './trial';
export { INITIAL_MAX_COST_RATIO, SpendingCeiling } from './ceiling';
export { limitScoredShare, limitTrialModels } from './trial-limits';
export { findStoredDebt } from './usage-ledger';
export { type Draw } from './exploration';
export { type ComparedScore, type Comparison } from './gain-totals';
export { BillLedger } from './bill-ledger';
export { type Bill, type BilledCall, type Quote } from './bills';
export { type TokenUsage } from './prices';
