export * from './errors';

export { type RandomBytes, sampleDiscreteGaussian, type Variance } from './samplers/discrete-gaussian';

export * from './mechanism/plan-noise';
export { clipToL2Ball, RequesterLimit, type RequestLimits, type RequestRefusal } from './mechanism/clip';

export { epsilonToRho, rhoToEpsilon } from './accountant/conversion';
export { costOfRound, costOfSum, rhoToBudgetUnits, unitsToRho, type Cost, type Release } from './accountant/round-cost';
export { privacyOfSum, type SumOfShares, type SumPrivacy } from './accountant/sum-of-gaussians';

export * from './ledger/allocation';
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
export * from './ledger/decide';
export * from './ledger/window';
export { ledgerFromJSON } from './ledger/from-json';

export * from './budget/privacy-budget';
