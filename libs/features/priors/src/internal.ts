/** Exports for Secagg's own projects. They are not public, and may change in any release. */
export { TOTALS } from '@secagg/schema/internal';

export { catalogueOf } from './catalogue';
export { cellOf, EXPLORATION, summariseBeta } from './combine';
export { addSummaries, getSizeClass, type Measure, MEASURES, NO_VALUES, scored, type Summary } from './evidence';
export { type FleetAgreement } from './fleet-weight';
export { groupBy, sum } from './helpers';
export { readSuccessLatency, usesSuccessLatency } from './latency-definition';
export { contradicts, MIN_OWN_EVIDENCE, preferOwnEstimates } from './own-estimates';
export {
  type CataloguedRound,
  checkPack,
  differenceOf,
  expiryOf,
  findModelVersion,
  missingRounds,
  type PriorProblem,
  priorProblemSchema,
  priorsPackSchema,
  recomputePriors,
  type RoundSource,
} from './pack';
export { type Estimates, sampleGamma, sampleNormal } from './prior';
export { ASSUMED_QUALITY } from './quality';
export { choicesOf, rankAnswerSchema, type TaskChoice, taskChoiceSchema } from './rank';
export { getNoiseVariance, QUALITY_HALF_LIFE_FACTOR } from './score-evidence';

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
