export {
  createSecureAggregationKeys,
  type SecureAggregationKeys,
  type SecureAggregationOptions,
} from './local/secure-aggregation-keys';
export {
  type CoordinatorKeys,
  parseCoordinatorKeys,
  type ParseKeysOptions,
  parseRouterKeys,
  type RouterKeys,
} from './local/party-keys';
export { type RoundSource, SecureRewardAggregatorNode } from './local/aggregator-node';
export {
  type AggregationOutcome,
  type CollectOutcome,
  type RunRoundOptions,
  SecureRewardAggregatorCoordinator,
} from './local/aggregator-coordinator';
export { type EncryptedRewardContribution } from './local/contribution-json';
export { type CoordinatorConnection } from './local/coordinator-link';
export { type SaveKeys } from './local/json';
export { type PublishedResult } from './core/result/published-result';
export { LocalVectorFleet, type LocalVectorFleetOptions, type LocalVectorResult } from './local/local-vector-fleet';
export { auditTranscript } from './auditor/audit-round';
export { decodeAuthorityKey } from './auditor/transcript-files';

// @internal The exports below serve Secagg's own packages. They stay importable, but the API reference omits them.
export * from './auditor/audit-round';
export * from './auditor/transcript-files';
export * from './cohorts/cohort-sums';
export { type CheckName, checkOf, ensure } from './core/checks/check';
export * from './core/member';
export * from './core/coordinator';
export * from './core/epoch/verified-epoch';
// Aliases for names that earlier releases exported.
export { isCurrent as isOfNow } from './core/epoch/verified-epoch';
export { roundBinding as inRound } from './core/round/verified-round';
export * from './core/round/verified-round';
export * from './accountability/evidence/verify-evidence';
export * from './accountability/evidence/receipt-not-honoured';
export * from './core/fleet/fleet-view';
export * from './core/fleet/authority';
export * from './core/fleet/enrolment';
export * from './core/fleet/fleet-problems';
export * from './core/fleet/freshness';
export {
  authorityOfRecord,
  evolveFleet,
  type FleetUpdated,
  sameDocument,
  updateFleet,
} from './core/fleet/update-fleet';
export { namedView, viewOfRound } from './core/fleet/view-of-round';
export { falselyAttested, verifyAttestedOutcome } from './accountability/proofs/attested-outcome';
export * from './accountability/proofs/decision-proof';
export * from './accountability/proofs/inclusion-proof';
export { observeAttested, type ObservedRound, type Observer } from './accountability/proofs/observed-outcome';
export { type Role, type Step, type Transitions } from './core/role';
export * from './accountability/robust';
export * from './core/result/audited-round';
export * from './core/result/published-result';
export { decodeVectorSum, type VectorSummary } from './core/result/vector-result';
export * from './core/round/planned-layout';
export {
  breaksPromise,
  checkLimits,
  clusterBudget,
  effectiveBudget,
  type ExactRound,
  getCarriedUnitsLimit,
  protectionStatement,
  type RoundLimits,
  type RouterLimits,
  whileCounted,
} from './core/round/budget';
export * from './core/round/decision';
export * from './core/round/privacy';
export {
  allowsSampledRounds,
  describeSampling,
  findSamplingObstacle,
  getNoiseUnits,
  windowEpsilon,
} from './core/round/sampling';
export * from './core/round/schedule-advice';
export * from './core/round/choose-suite';
export * from './core/router';
export { planInputs, type PlannedInputs } from './core/verified-inputs/terms';
export * from './core/wire/documents';
export * from './local/local-fleet';
export * from './local/local-coordinator';
export * from './local/local-member';
export * from './local/local-router';
export * from './local/contribution-json';
export { decideTheSame, isByAccident, mostCarriedInto } from './deprecated';
