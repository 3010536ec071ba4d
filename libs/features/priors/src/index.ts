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

// Types that documented signatures use.
export type { Catalogue } from './catalogue';
export type { NoisyRatio, OwnBucket, ResultRound, RoundEvidence, SummedRound } from './evidence';
export type { Left, LitellmAdaptive, SemanticRouter } from './pack';
export type { Beta, Random } from './prior';
export type { PriorIndex } from './rank';
