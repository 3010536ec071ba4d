export { RouterNodeClient, type RouterNodeClientOptions } from './router-node/router-node-client';
export { sumClippedExamples } from './router-node/clip-examples';
export { LocalPriors } from './router-node/local-priors';
export { type RequestRank, type RequestRankAnswer } from './router-node/replies';
export { type NodeOwner } from './router-node/owner-requests';
export { type RouterNodeStatus } from './router-node/status';
export type { VectorAggregate, VectorOptions, VectorResult, VectorSubmission } from './router-node/vectors';
export {
  CoordinatorClient,
  type CoordinatorClientOptions,
} from '@secagg/coordinator-api/coordinator/coordinator-client';
export { type CallOptions, type TransportOptions } from '@secagg/coordinator-api/http/transport';
export { ParentClient } from '@secagg/coordinator-api/parent/parent-client';
export { type PublishedSignal } from '@secagg/coordinator-api/published-signal';
export { type FleetRegressions } from '@secagg/coordinator-api/regressions';
export { type SignalReceipt } from '@secagg/coordinator-api/signal-status';
export { type IngestAnswer } from '@secagg/schema/internal/ingest-answer';

// Types that documented signatures use.
export type {
  AcceptedDecision,
  Aliases,
  BudgetHistoryPage,
  Choices,
  ConsentReceipt,
  EvidenceList,
  NameReport,
  RoundHistoryPage,
  RoutingDecisions,
} from './router-node/replies';
export type { VectorRound } from './router-node/vectors';
export type { WorkReply } from '@secagg/coordinator-api/coordinator/coordinator-client';
export type {
  ClusterBudget,
  EvidenceEntry,
  LatestRound,
  Overview,
  ServiceDescription,
  WaitingEnrolments,
} from '@secagg/coordinator-api/coordinator/replies';
export type { RoundDetails } from '@secagg/coordinator-api/coordinator/round-details';
export type { Backoff } from '@secagg/coordinator-api/http/backoff';
export type { FleetDocuments } from '@secagg/coordinator-api/http/service-client';
export type { ParentCohorts } from '@secagg/coordinator-api/parent/parent-client';
export type { PriorsPack, RankAnswer } from '@secagg/priors';
export type { UsagePeriod, UsageReport } from '@secagg/routing';
