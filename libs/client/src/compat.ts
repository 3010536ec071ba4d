/**
 * Undocumented names that earlier releases exported, and that must therefore stay importable. This list is frozen: add
 * a public name to `index.ts`, and a name for Secagg's own projects to `internal.ts`.
 */
export { type Backoff, backoffDelay, pause, waitAfter } from './http/backoff';
export { parseServiceUrl, serviceUrl, type ServiceUrl } from './http/service-url';
export { type WorkReply } from './coordinator/coordinator-client';
export {
  type BudgetOutlook,
  type ClusterBudget,
  clusterBudgetSchema,
  type ClusterRouters,
  clusterRoutersSchema,
  coordinatorEvidenceSchema,
  type Due,
  type EvidenceEntry,
  type LatestRound,
  latestRoundSchema,
  type ListedRound,
  type Overview,
  overviewSchema,
  type RoundList,
  roundListSchema,
  type RoundProgress,
  roundProgressSchema,
  type RoundStep,
  type ServiceDescription,
  type TrendMeasure,
  trendMeasures,
  type Trends,
  trendsSchema,
  type WaitingEnrolments,
  waitingEnrolmentsSchema,
} from './coordinator/replies';
export { type FleetDocuments } from './http/service-client';
export {
  countPublished,
  type PublishedRobustReport,
  publishedSignalSchema,
  signalSummary,
  withheldKeys,
} from './published-signal';
export { type ParentCohorts, parentCohortsSchema } from './parent/parent-client';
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
  taskCounts,
} from './router-node/replies';
export { type DocumentsStatus, documentsStatusSchema, type RouterPrivacy, routerPrivacySchema } from './shared-status';
export { routerNodeStatusSchema } from './router-node/status';
export { createVectorResult, type VectorRound, vectorRoundSchema, vectorSubmissionSchema } from './router-node/vectors';
export {
  type CataloguedRound,
  checkPack,
  differenceOf,
  missingRounds,
  type Prior,
  type PriorsPack,
  priorsPackSchema,
  publishedPriors,
  type RankAnswer,
  type RankRequest,
  type RoundSource,
  type TaskMapping,
  toLitellm,
  toSemanticRouter,
} from '@secagg/priors';
export type { UsagePeriod, UsageReport } from '@secagg/routing';
