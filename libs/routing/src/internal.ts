/** Exports for Secagg's own projects. They are not public, and may change in any release. */
export { matchCandidateNames } from './candidate-names';
export { type FleetAdvice, fleetAdviceSchema } from './schemas';
export { INITIAL_MAX_COST_RATIO, SpendingCeiling } from './ceiling';
export { findStoredDebt } from './usage-ledger';
export { type Draw } from './exploration';
export { type ComparedScore, type Comparison } from './gain-totals';
export { BillLedger } from './bill-ledger';
export { type Bill, type BilledCall, type Quote } from './bills';
