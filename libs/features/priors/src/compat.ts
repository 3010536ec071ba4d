/**
 * Undocumented names that earlier releases exported, and that must therefore stay importable. This list is frozen: add
 * a public name to `index.ts`, and a name for Secagg's own projects to `internal.ts`.
 */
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
} from './evidence';
export { TOTALS } from '@secagg/schema/internal';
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
