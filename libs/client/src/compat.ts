/**
 * Names that earlier releases exported, and that no other app or library of Secagg imports. This library may still use
 * them itself, and tests and tools may import them.
 *
 * This list is frozen: do not add or delete a name. If the product needs one again, move it to `low-level.ts`.
 */

// The coordinator's and the parent's responses, and helpers that read them.
export {
  type BudgetOutlook,
  clusterBudgetSchema,
  type ClusterRouters,
  clusterRoutersSchema,
  coordinatorEvidenceSchema,
  type DocumentsStatus,
  latestRoundSchema,
  type ListedRound,
  overviewSchema,
  parentCohortsSchema,
  type PublishedRobustReport,
  type RoundList,
  roundListSchema,
  type RoundProgress,
  roundProgressSchema,
  type RoundStep,
  routerPrivacySchema,
  trendMeasures,
  type Trends,
  trendsSchema,
  waitingEnrolmentsSchema,
  withheldKeys,
} from '@secagg/coordinator-api';

// The node's requests and responses.
export { taskCounts } from './router-node/replies';

// Priors and ranking.
export { publishedPriors, type RankRequest } from '@secagg/priors';
