/**
 * The parts of priors that the node, `@secagg/routing` and `@secagg/client` are built on, such as `catalogueOf` and
 * `priorsPackSchema`.
 *
 * This list is frozen. Releases have exported every name in it, so none can be removed. A new public name belongs in
 * `index.ts`, and a new name for Secagg's own projects in `internal.ts`.
 */

// The format of a prior, and probability distributions.
export { type Beta, type Random, sampleNormal } from './prior';

// The evidence that rounds and a router's own requests provide.
export {
  type CellEvidence,
  type Measure,
  type MeasuredCell,
  MEASURES,
  type NoisyRatio,
  type OwnBucket,
  type ResultRound,
  type RoundEvidence,
  scored,
  type Summary,
  type SummedRound,
} from './evidence';
export { TOTALS } from '@secagg/schema/internal';

// Combining evidence into priors.
export { type Catalogue, type CatalogueEvidence, catalogueOf } from './catalogue';
export { cellOf, EXPLORATION, summariseBeta } from './combine';
export { ASSUMED_QUALITY } from './quality';

// Priors packs, and their export to other routers.
export {
  type CataloguedRound,
  checkPack,
  differenceOf,
  expiryOf,
  type Left,
  type LitellmAdaptive,
  missingRounds,
  PRIOR_MODEL_VERSION,
  type PriorProblem,
  priorsPackSchema,
  type RoundSource,
  type SemanticRouter,
} from './pack';

// Ranking models.
export { choicesOf, type PriorIndex, rankAnswerSchema, type TaskChoice, taskChoiceSchema } from './rank';
