/** Exports for Secagg's own projects. They are not public, and may change in any release. */
export { matchCandidateNames } from './decide/candidate-names';
export { type FleetAdvice, fleetAdviceSchema } from './schemas';
export { INITIAL_MAX_COST_RATIO, SpendingCeiling } from './cost/ceiling';
export { findStoredDebt } from './report/usage-ledger';
export { type Draw } from './decide/exploration';
export { type ComparedScore, type Comparison } from './report/gain-totals';
export { BillLedger } from './cost/bill-ledger';
export { type Bill, type BilledCall, type Quote } from './cost/bills';
export { BoundedMap } from './bounded-map';
export { MIN_OTHER_CALLS } from './cost/cost-cells';
