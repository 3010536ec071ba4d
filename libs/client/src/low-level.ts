/**
 * The helpers, schemas and types that the node, its features and the CLI use with the clients, such as `backoffDelay`
 * and `parseServiceUrl`.
 *
 * This list is frozen. Releases have exported every name in it, so none can be removed. A new public name belongs in
 * `index.ts`, and a new name for Secagg's own projects in `internal.ts`.
 */

// Service URLs and retries.
export {
  type Backoff,
  backoffDelay,
  parseServiceUrl,
  pause,
  type ServiceUrl,
  serviceUrl,
  waitAfter,
} from '@secagg/coordinator-api';

// The coordinator's and the parent's responses, and helpers that read them.
export {
  type ClusterBudget,
  countPublished,
  documentsStatusSchema,
  type Due,
  type EvidenceEntry,
  type FleetDocuments,
  type LatestRound,
  type Overview,
  type ParentCohorts,
  publishedSignalSchema,
  type RouterPrivacy,
  type ServiceDescription,
  signalSummary,
  type TrendMeasure,
  type WaitingEnrolments,
  type WorkReply,
} from '@secagg/coordinator-api';

// The node's requests and responses.
export {
  type AcceptedDecision,
  acceptedDecisionSchema,
  type Aliases,
  type BudgetHistoryPage,
  budgetHistorySchema,
  type Choices,
  choicesSchema,
  type EvidenceList,
  evidenceListSchema,
  ingestAnswerSchema,
  type NameReport,
  nameReportSchema,
  requestRankAnswerSchema,
  requestRankSchema,
  type RoundHistoryPage,
  roundHistorySchema,
  type RoutingDecisions,
  routingDecisionsSchema,
} from './router-node/replies';
export { routerNodeStatusSchema } from './router-node/status';
export { createVectorResult, type VectorRound, vectorRoundSchema, vectorSubmissionSchema } from './router-node/vectors';

// Priors and ranking.
export {
  type CataloguedRound,
  checkPack,
  differenceOf,
  missingRounds,
  type Prior,
  type PriorsPack,
  priorsPackSchema,
  type RankAnswer,
  type RoundSource,
  type TaskMapping,
  toLitellm,
  toSemanticRouter,
} from '@secagg/priors';

// Usage reports of routing.
export type { UsagePeriod, UsageReport } from '@secagg/routing';
