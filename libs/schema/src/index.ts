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

// @internal Earlier releases exported the names below, so they stay importable. Add new ones to internal.ts instead.
export type { ClusterHash, EpochNumber, MemberIndex, PartyId, RandomBytes, RoundNumber, SubsetMask } from './ids';
export { problems, unlessRefused } from './problems';
export {
  type CoordinatorReason,
  coordinatorReasons,
  type NotReady,
  parentReasons,
  type PutOffReason,
  putOffReasons,
  type RouterNodeReason,
  routerNodeReasons,
} from './readiness';
export {
  compareKeys,
  joinKey,
  MAX_KEY_LENGTH,
  modelSchema,
  printableText,
  signalKeySchema,
  taskSchema,
} from './signal/key';
export { costPerToken } from './signal/observation';
export { createSignalSchema, MAX_SIGNAL_KEYS } from './signal/signal';
export {
  accumulate,
  type Accumulated,
  type EncodedSignal,
  encodeObservation,
  encodeSignal,
  encodeValue,
  requestNorm,
} from './layout/encode';
export {
  type DecodedSums,
  type DecodeOptions,
  decodeSums,
  DEFAULT_WITHHOLD_BELOW,
  EntryBuilder,
  type KeyDetails,
  type Mean,
  type Measure,
  type Withheld,
} from './layout/decode';
export {
  DEFAULT_ROUND_PLAN,
  DEFAULT_TASKS,
  defaultFields,
  type FieldOptions,
  getAdaptiveMinimum,
  QUALITY_FIELD_OPTIONS,
  unitsPerRequest,
} from './layout/default-fields';
export {
  DENOMINATOR,
  FIELD_NAMES,
  fieldListProblem,
  fieldMagnitude,
  type FieldName,
  type FieldSpec,
  fieldSpecSchema,
  MAX_UNITS,
} from './layout/fields';
export {
  keyIndex,
  layoutDimension,
  MAX_LAYOUT_KEYS,
  MAX_WORD_BITS,
  NOISE_TAIL_STD_DEVS,
  requiredWordBits,
  type RoundLayout,
  roundLayoutSchema,
  wordBitsFor,
  type WordBitsInput,
} from './layout/layout';
export { type ScreenedResult, withholdNoisyValues } from './layout/noisy-values';
export {
  computeUnitNorm,
  createVectorLayout,
  decodeVector,
  encodeVector,
  getVectorResolution,
  getVectorShape,
  MAX_L2_BOUND,
  MAX_VECTOR_LENGTH,
  measureVector,
  MIN_L2_BOUND,
  parseVector,
  type VectorClipping,
  type VectorFormat,
  vectorFromBytes,
  type VectorLayout,
  vectorLayoutSchema,
  type VectorShape,
  vectorToBytes,
  type VectorValues,
} from './layout/vector';
export { missingFieldMessage, withoutNulls } from './input';
export { checkJsonStructure, MAX_JSON_DEPTH } from './json-structure';
export { type Bytes, decodeCanonical, encodeCanonical, Encoded, itemsIn, viewCanonical } from './codec/canonical-cbor';
export { defineMessage, type Message, type MessageOptions } from './messages/define';
export {
  type Epoch,
  type EpochCertificate,
  epochCertificateMessage,
  epochCertificateSchema,
  epochMessage,
  type EpochSignature,
  epochSignatureMessage,
  type Seat,
  seatMessage,
} from './messages/epoch';
export {
  type Evidence,
  evidenceKind,
  type EvidenceKind,
  evidenceMessage,
  type ReceiptEvidence,
  receiptEvidenceMessage,
} from './messages/evidence';
export {
  clusterHash,
  fleetId,
  isStrictlyIncreasing,
  maxCommittee,
  maxPieces,
  partyId,
  protocolVersion,
  type Signed,
  signedMessage,
  signedSchema,
} from './messages/fields';
export {
  type Certificate,
  certificateMessage,
  type ClusterPolicy,
  type Enrolment,
  enrolmentMessage,
  type EnrolmentRequest,
  enrolmentRequestMessage,
  type FleetDocumentsBody,
  fleetDocumentsMessage,
  type FleetPolicy,
  type HandOver,
  type HandOverBody,
  handOverMessage,
  type Invitation,
  invitationMessage,
  type InvitationToken,
  invitationTokenMessage,
  policyMessage,
  role,
  type Role,
  type Roster,
  rosterMessage,
} from './messages/fleet';
export {
  type Freshness,
  type FreshnessKey,
  freshnessKeyMessage,
  freshnessMessage,
  type FreshnessProof,
  freshnessProofMessage,
} from './messages/freshness';
export { type OperatorRequest, operatorRequestMessage, type RoundOverrides } from './messages/operator';
export {
  abortReason,
  type AbortReason,
  type AbortRequest,
  abortRequestMessage,
  type Answer,
  type AnswerBody,
  answerBodyMessage,
  answerMessage,
  type Closing,
  closingMessage,
  combination,
  type Combination,
  type Contribution,
  type ContributionHeader,
  contributionMessage,
  type Decision,
  decisionMessage,
  decisionSchema,
  headerMessage,
  type InputProof,
  type MemberView,
  type MemberViews,
  memberViewsMessage,
  type Outcome,
  outcomeMessage,
  type PieceSum,
  pieceSumSchema,
  type Proposal,
  proposalMessage,
  quarantineMessage,
  type QuarantineNotice,
  type Receipt,
  receiptMessage,
  type Report,
  reportMessage,
  type RoundConfig,
  roundConfigMessage,
  type RoundPrivacy,
  type SealedBox,
  sealedBoxSchema,
  type SeedTransfer,
  transferMessage,
  type Vote,
  type VoteBody,
  voteBodyMessage,
  voteMessage,
} from './messages/round';
export {
  type CohortRound,
  cohortRoundMessage,
  type CohortSums,
  cohortSumsMessage,
  type CountedRound,
  type Total,
  totalMessage,
} from './messages/total';
export {
  type AttestedOutcome,
  attestedOutcomeMessage,
  type DecisionProof,
  decisionProofMessage,
  type HeaderLeaf,
  type InclusionProof,
  inclusionProofMessage,
  MAX_TRANSCRIPT_BYTES,
  type Standing,
  type Transcript,
  transcriptMessage,
} from './messages/transcript';
export {
  type OpenRound,
  openRoundMessage,
  roundPhase,
  type RoundPhase,
  type RoundStatus,
  roundStatusMessage,
  type Work,
  type WorkItem,
  workMessage,
} from './messages/work';
export { type ClusterCatalogue, clusterCatalogueSchema } from './cluster-catalogue';
export { type SuspicionReport, suspicionReportSchema } from './suspicion-report';
// Aliases for names that earlier releases exported.
export { missingFieldMessage as sayWhatIsMissing } from './input';
