/**
 * The privacy accounting that `@secagg/protocol`, the services and the CLI are built on, such as `costOfRound` and
 * `ledgerBalance`.
 *
 * The published types mark these names as deprecated, to direct other applications to `index.ts`. The build exempts the
 * types that this library's documented API refers to.
 *
 * This list is frozen. Releases have exported every name in it, so none can be removed. A new public name belongs in
 * `index.ts`, and a new name for Secagg's own projects in `internal.ts`.
 */

// The privacy cost of a round, and the number of honest routers that it assumes.
export { costOfRound, costOfSum, type Release, unitsToRho } from './accountant/round-cost';
export { privacyOfSum, type SumOfShares, type SumPrivacy } from './accountant/sum-of-gaussians';
export { honestQuorum } from './mechanism/plan-noise';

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
  availableAt,
  type Balance,
  finalCosts,
  ledgerBalance,
  mostCarriedUnits,
  protectionOf,
  stricterProtection,
} from './ledger/window';
