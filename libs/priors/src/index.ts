export {
  indexPriors,
  type ParsedRankRequest,
  rank,
  type RankAnswer,
  type RankRequest,
  rankRequestSchema,
} from './rank';
export { type KeyEvidence, priorOf } from './combine';
export { type Estimates, type Prior, type PriorOptions, priorOptionsSchema } from './prior';
export { addStatistics, noOwnStatistics, type OwnStatistics, type RequestOutcome, statisticsOf } from './evidence';
export { type PublishedPriors } from './trial/published-priors';
export { type Exported, type PriorsPack, type TaskMapping, toLitellm, toSemanticRouter } from './pack';

// @internal Earlier releases exported the names below, so they stay importable. Add new ones to internal.ts instead.
export {
  type Beta,
  betaSchema,
  priorSchema,
  type PriorState,
  priorStateSchema,
  type Random,
  sampleBeta,
  sampleGamma,
  sampleNormal,
} from './prior';
export {
  type CellEvidence,
  getSizeClass,
  type Measure,
  type MeasuredCell,
  MEASURES,
  type NoisyRatio,
  type OwnBucket,
  ownStatisticsSchema,
  type ResultRound,
  type RoundEvidence,
  scored,
  type Summary,
  type SummedRound,
  TOTALS,
} from './evidence';
export { type Catalogue, type CatalogueEvidence, catalogueOf } from './catalogue';
export { cellOf, drawnFrom, EXPLORATION, summariseBeta } from './combine';
export { betaCdf, gammaCdf } from './special';
export {
  type CataloguedRound,
  checkPack,
  differenceOf,
  expiryOf,
  type Left,
  LITELLM_MAX_MASS,
  type LitellmAdaptive,
  litellmAdaptiveSchema,
  missingRounds,
  PRIOR_MODEL_VERSION,
  type PriorProblem,
  priorProblemSchema,
  priorsPackSchema,
  publishedPriors,
  type RoundSource,
  type SemanticRouter,
  semanticRouterSchema,
} from './pack';
export { ASSUMED_QUALITY } from './quality';
export { choicesOf, type PriorIndex, rankAnswerSchema, type TaskChoice, taskChoiceSchema } from './rank';
