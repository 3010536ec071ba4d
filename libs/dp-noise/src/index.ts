export {
  type PrivacyAmount,
  PrivacyBudget,
  type PrivacyBudgetJSON,
  type PrivacyBudgetOptions,
  type PrivacyCost,
  type PrivacyLimit,
} from './budget/privacy-budget';
export { DpNoiseError, type DpNoiseErrorCode } from './errors';
export { addNoise, type NoisePlan, type NoiseRequest, planNoise } from './mechanism/plan-noise';
export { clipToL2Ball } from './mechanism/clip';
export { epsilonToRho, rhoToEpsilon } from './accountant/conversion';
export { rhoToBudgetUnits } from './accountant/round-cost';
export { type RandomBytes, sampleDiscreteGaussian, type Variance } from './samplers/discrete-gaussian';

// @internal Earlier releases exported the names below, so they stay importable. Add new ones to internal.ts instead.
export { honestQuorum } from './mechanism/plan-noise';
export { RequesterLimit, type RequestLimits, type RequestRefusal } from './mechanism/requester-limit';
export { type Cost, costOfRound, costOfSum, type Release, unitsToRho } from './accountant/round-cost';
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
export {
  applyLedgerEvent,
  assumeSpent,
  type ChargeKey,
  DAY_MS,
  type DayTotal,
  emptyLedger,
  endOpenCharges,
  type LedgerEvent,
  type LedgerState,
  type OpenCharge,
} from './ledger/state';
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
  type Budget,
  finalCosts,
  ledgerBalance,
  mostCarriedUnits,
  type Protection,
  protectionOf,
  stricterProtection,
} from './ledger/window';
export { ledgerFromJSON } from './ledger/from-json';
