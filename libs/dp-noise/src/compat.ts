/**
 * Undocumented names that earlier releases exported, and that must therefore stay importable. This list is frozen: add
 * a public name to `index.ts`, and a name for Secagg's own projects to `internal.ts`.
 */
export { honestQuorum } from './mechanism/plan-noise';
export { RequesterLimit, type RequestLimits, type RequestRefusal } from './mechanism/requester-limit';
export { costOfRound, costOfSum, type Release, unitsToRho } from './accountant/round-cost';
export { privacyOfSum, type SumOfShares, type SumPrivacy } from './accountant/sum-of-gaussians';
export {
  allocateRound,
  type Allocation,
  evenUnits,
  fitSchedule,
  type PlannedRounds,
  type ScheduleFit,
  windowMs,
} from './ledger/allocation';
export { applyLedgerEvent, assumeSpent, DAY_MS, emptyLedger, endOpenCharges } from './ledger/state';
export {
  type ChargeDecision,
  type ChargeRefusal,
  type ChargeRequest,
  decideCharge,
  decideCorrection,
  decideRelease,
  type SettlementDecision,
} from './ledger/decide';
export {
  assertBudget,
  availableAt,
  type Balance,
  finalCosts,
  ledgerBalance,
  mostCarriedUnits,
  protectionOf,
  stricterProtection,
} from './ledger/window';
export { ledgerFromJSON } from './ledger/from-json';
