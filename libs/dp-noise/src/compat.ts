/**
 * Exports that are not part of the documented API. This is not dead code. `@secagg/protocol`, the services and the CLI
 * import most of them, such as `costOfRound` and `ledgerBalance`. The published types declare these names deprecated,
 * but only to discourage their use outside Secagg. The build exempts the types that this library's documented API
 * refers to.
 *
 * Earlier releases exported every name here, so none can be removed. Do not add to the list: a new public name belongs
 * in `index.ts`, and a new name for Secagg's own projects in `internal.ts`.
 */

// The privacy cost of a round, and the number of honest routers that it assumes.
export { costOfRound, costOfSum, type Release, unitsToRho } from './accountant/round-cost';
export { privacyOfSum, type SumOfShares, type SumPrivacy } from './accountant/sum-of-gaussians';
export { honestQuorum } from './mechanism/plan-noise';

// The limit on each requester.
export { RequesterLimit, type RequestLimits, type RequestRefusal } from './mechanism/requester-limit';

// Allocating a budget to rounds.
export {
  allocateRound,
  type Allocation,
  evenUnits,
  fitSchedule,
  type PlannedRounds,
  type ScheduleFit,
  windowMs,
} from './ledger/allocation';

// The ledger: its state, charges and balance.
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
