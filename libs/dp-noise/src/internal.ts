/** Exports for Secagg's own projects. They are not public, and may change in any release. */
export { DEFAULT_DELTA, DEFAULT_DELTA_INVERSE } from './accountant/default-delta';
export { costOfRound, costOfSum, type Release, unitsToRho } from './accountant/round-cost';
export { amplifiedUnits, coversSampledRounds, sampledWindowEpsilon, type Sampling } from './stored-rounds/sampling';
export { privacyOfSum } from './accountant/sum-of-gaussians';

export {
  allocateRound,
  type Allocation,
  countRemainingRounds,
  evenUnits,
  fitSchedule,
  type PlannedRounds,
  windowMs,
} from './ledger/allocation';
export { decideCharge, decideCorrection, decideRelease } from './ledger/decide';
export { computeBudgetOutlook, getSecondsUntilDay, type Schedule, sumDays } from './ledger/outlook';
export {
  addPastRound,
  applyLedgerEvent,
  assumeSpent,
  DAY_MS,
  emptyLedger,
  endOpenCharges,
  inheritCosts,
} from './ledger/state';
export {
  availableAt,
  type Balance,
  finalCosts,
  ledgerBalance,
  mostCarriedUnits,
  protectionOf,
  stricterProtection,
} from './ledger/window';

export { honestQuorum } from './mechanism/plan-noise';
export { MAX_VARIANCE, MAX_VARIANCE_DENOMINATOR } from './samplers/variance';
export { roundUpCost } from './round-up';
