export {
  aggregateRewardSignals,
  createClusterHash,
  FederatedRewardSignal,
  parseObservation,
  parseSignal,
  type RequestSignal,
  RewardObservation,
  RewardSignal,
  SignalAccumulator,
  type SignalAccumulatorOptions,
  signalFromObservations,
  type SignalHeader,
  signalKey,
  splitSignalKey,
} from './signal';
export { type ProblemCode, SecaggError } from './problems';
export { transcriptMessage } from './messages/transcript';

// Types that documented signatures use, in this library or in another.
export type { ClusterHash, EpochNumber, MemberIndex, PartyId, RandomBytes, RoundNumber, SubsetMask } from './ids';
export type { PutOffReason } from './readiness';
export type { DecodedSums, KeyDetails, Mean, Measure, ValueSpan, Withheld } from './layout/decode';
export type { FieldName, FieldSpec } from './layout/fields';
export type { RoundLayout } from './layout/layout';
export type { EntryWithoutLatency, ScreenedResult } from './layout/noisy-values';
export type { VectorShape, VectorValues } from './layout/vector';
export type { Bytes } from './codec/canonical-cbor';
export type { Message } from './messages/define';
export type { Epoch, EpochCertificate, EpochSignature, Seat } from './messages/epoch';
export type { EvidenceKind } from './messages/evidence';
export type { Signed } from './messages/fields';
export type {
  Certificate,
  ClusterPolicy,
  Enrolment,
  EnrolmentRequest,
  FleetPolicy,
  Invitation,
  Roster,
} from './messages/fleet';
export type { Freshness, FreshnessKey, FreshnessProof } from './messages/freshness';
export type {
  AbortReason,
  AnswerBody,
  Combination,
  Contribution,
  ContributionHeader,
  Decision,
  InputProof,
  MemberViews,
  Proposal,
  Report,
  RoundConfig,
  SeedTransfer,
  Vote,
  VoteBody,
} from './messages/round';
export type { CohortRound } from './messages/total';
export type { AttestedOutcome, DecisionProof, InclusionProof, Transcript } from './messages/transcript';
export type { OpenRound, RoundPhase, RoundStatus, Work } from './messages/work';
export type { ClusterCatalogue } from './cluster-catalogue';
