export {
  type PrivacyAmount,
  PrivacyBudget,
  type PrivacyBudgetJSON,
  type PrivacyBudgetOptions,
  type PrivacyCost,
  type PrivacyLimit,
} from './budget/privacy-budget';
export type { NoisyValue, ValueBounds } from './budget/bounded-values';
export { DpNoiseError, type DpNoiseErrorCode } from './errors';
export { addNoise, type NoisePlan, type NoiseRequest, planNoise } from './mechanism/plan-noise';
export { clipToL2Ball } from './mechanism/clip';
export { epsilonToRho, rhoToEpsilon } from './accountant/conversion';
export { rhoToBudgetUnits } from './accountant/round-cost';
export { sampleDiscreteGaussian } from './samplers/discrete-gaussian';
export type { RandomBytes } from './samplers/random-words';
export type { Variance } from './samplers/variance';

// Types that documented signatures use, in this library or in another.
export type { Cost } from './accountant/round-cost';
export type { ChargeKey, DayTotal, LedgerEvent, LedgerState, OpenCharge } from './ledger/state';
export type { Budget, Protection } from './ledger/window';
