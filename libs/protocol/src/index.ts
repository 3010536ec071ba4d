// To use the library, start with `createSecureAggregationKeys` and the two aggregator classes.
//
// To read the protocol, start with its roles in `core/router`, `core/coordinator` and `core/member`. The auditor is in
// `auditor`. The classes in `local` wrap those roles, whereas the services import the roles directly.
export { createSecureAggregationKeys, type SecureAggregationKeys } from './local/secure-aggregation-keys';
export { type SecureAggregationOptions } from './local/secure-aggregation-options';
export {
  type CoordinatorKeys,
  parseCoordinatorKeys,
  type ParseKeysOptions,
  parseRouterKeys,
  type RouterKeys,
} from './local/party-keys';
export { type LocalSignal, type RoundSource, SecureRewardAggregatorNode } from './local/aggregator-node';
export type { SignalReport, SignalWarning, WithheldField } from '@secagg/schema/internal/layout/signal-report';
export type { SignalDeclarations } from '@secagg/schema/internal/signal/declarations';
export { type RunRoundOptions, SecureRewardAggregatorCoordinator } from './local/aggregator-coordinator';
export { type AggregationOutcome, type CollectOutcome } from './local/outcomes';
export { type EncryptedRewardContribution } from './local/contribution-json';
export { type AggregatorNodeOptions } from './local/node-options';
export { type CoordinatorConnection } from './local/coordinator-link';
export { type CoordinatorListener, type ListenerRequest, type ListenerResponse } from './local/http-listener';
export { type AggregationMetrics, type BudgetGauges, type FailureMetrics, type NodeMetrics } from './local/metrics';
export { type SaveKeys } from './local/json';
export { type PublishedResult } from './core/result/published-result';
export { LocalVectorFleet, type LocalVectorFleetOptions, type LocalVectorResult } from './local/local-vector-fleet';
export { auditTranscript } from './auditor/audit-round';
export { decodeAuthorityKey } from './auditor/authority-key';

// Types that documented signatures use.
export type { GroupScore } from './stored-rounds/groups/examine';
export type { Implausibility, ImplausibleGroup } from './accountability/plausibility';
export type { AuditedRound } from './core/result/audited-round';
export type { OpenedResult } from './core/result/published-result';
export type { RobustReport } from './stored-rounds/groups/robust-result';
export type { VectorSummary } from './core/result/vector-result';
