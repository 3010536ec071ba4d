/** Exports for Secagg's own projects. They are not public, and may change in any release. */
export { addSummaries, NO_VALUES } from './evidence';
export { type Estimates } from './prior';
export { type FleetAgreement } from './fleet-weight';
export {
  computeWinProbabilities,
  drawIndex,
  drawTrial,
  SCORED_SHARE,
  tabulateTrial,
  TRIAL_FRACTION,
  type TrialDraw,
  type TrialRequest,
} from './trial/draw';
export { limitScoredShare, limitTrialModels } from './trial/limits';
export {
  ANSWER_USD_PER_TOKEN,
  ASSUMED_TOKENS,
  ASSUMED_USD_PER_TOKEN,
  type CostRequest,
  estimateListCosts,
  findListPrice,
} from './trial/list-costs';
export { applyPrice, applyRates, isFreePrice } from './trial/prices';
export { computePublishedPriors, computePublishedPriorsInSteps, type PublishedPriors } from './trial/published-priors';
export { estimateQualities, type QualityBelief } from './trial/quality-beliefs';
export { recomputePriors } from './pack';
export { groupBy, sum } from './helpers';
export { getNoiseVariance, QUALITY_HALF_LIFE_FACTOR } from './score-evidence';
export { readSuccessLatency, usesSuccessLatency } from './latency-definition';
export { contradicts, MIN_OWN_EVIDENCE, preferOwnEstimates } from './own-estimates';
