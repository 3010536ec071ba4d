/** Exports for Secagg's own projects. They are not public, and may change in any release. */
export { DEFAULT_DELTA, DEFAULT_DELTA_INVERSE } from './accountant/default-delta';
export {
  amplifiedUnits,
  coversSampledRounds,
  sampledEpsilon,
  sampledWindowEpsilon,
  type Sampling,
  unamplifiedRho,
} from './accountant/sampling';
export { countRemainingRounds } from './ledger/allocation';
export { computeBudgetOutlook, getSecondsUntilDay, type Schedule, sumDays } from './ledger/outlook';
export { addPastRound, inheritCosts } from './ledger/state';
