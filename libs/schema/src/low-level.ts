/**
 * The messages, layouts and encodings that the services, the CLI and the other libraries are built on, such as
 * `joinKey` and `encodeCanonical`.
 *
 * The published types mark these names as deprecated, to direct other applications to `index.ts`. The build exempts the
 * types that this library's documented API refers to.
 *
 * This list is frozen. Releases have exported every name in it, so none can be removed. A new public name belongs in
 * `index.ts`, and a new name for Secagg's own projects in `internal.ts`.
 */

// Errors, readiness and checks of JSON input.
export { problems, unlessRefused } from './problems';
export {
  type CoordinatorReason,
  coordinatorReasons,
  type NotReady,
  parentReasons,
  putOffReasons,
  type RouterNodeReason,
  routerNodeReasons,
} from './readiness';
export { missingFieldMessage, withoutNulls } from './input';
export { checkJsonStructure, MAX_JSON_DEPTH } from './json-structure';

// Signals, observations and the names of model–task pairs.
export { compareKeys, joinKey, modelSchema, printableText, signalKeySchema, taskSchema } from './signal/key';
export { costPerToken } from './signal/observation';
export { createSignalSchema } from './signal/signal';

// Layouts: encoding signals and vectors as integers, and decoding their sums.
export { encodeObservation, requestNorm } from './layout/encode';
export { type DecodeOptions, decodeSums, DEFAULT_WITHHOLD_BELOW, EntryBuilder } from './layout/decode';
export {
  DEFAULT_ROUND_PLAN,
  DEFAULT_TASKS,
  defaultFields,
  getAdaptiveMinimum,
  QUALITY_FIELD_OPTIONS,
  unitsPerRequest,
} from './layout/default-fields';
export { DENOMINATOR, fieldListProblem, fieldMagnitude } from './layout/fields';
export {
  keyIndex,
  layoutDimension,
  MAX_LAYOUT_KEYS,
  MAX_WORD_BITS,
  NOISE_TAIL_STD_DEVS,
  requiredWordBits,
  wordBitsFor,
  type WordBitsInput,
} from './layout/layout';
export { withholdNoisyValues } from './layout/noisy-values';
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
  vectorToBytes,
} from './layout/vector';

// Canonical CBOR, and the building blocks of messages.
export { decodeCanonical, encodeCanonical, Encoded, itemsIn, viewCanonical } from './codec/canonical-cbor';
export { clusterHash, fleetId, isStrictlyIncreasing, maxCommittee, partyId, signedMessage } from './messages/fields';

// Messages about the fleet and its epochs.
export {
  certificateMessage,
  enrolmentMessage,
  enrolmentRequestMessage,
  fleetDocumentsMessage,
  type HandOver,
  type HandOverBody,
  handOverMessage,
  invitationMessage,
  type InvitationToken,
  invitationTokenMessage,
  policyMessage,
  type Role,
  rosterMessage,
} from './messages/fleet';
export { freshnessKeyMessage, freshnessMessage, freshnessProofMessage } from './messages/freshness';
export { type OperatorRequest, operatorRequestMessage, type RoundOverrides } from './messages/operator';
export { epochCertificateMessage, epochMessage, epochSignatureMessage, seatMessage } from './messages/epoch';

// Messages of a round, and totals over cohorts.
export {
  abortRequestMessage,
  type Answer,
  answerBodyMessage,
  answerMessage,
  closingMessage,
  combination,
  contributionMessage,
  decisionMessage,
  headerMessage,
  type MemberView,
  memberViewsMessage,
  type Outcome,
  outcomeMessage,
  type PieceSum,
  proposalMessage,
  quarantineMessage,
  type QuarantineNotice,
  type Receipt,
  receiptMessage,
  reportMessage,
  roundConfigMessage,
  type SealedBox,
  transferMessage,
  voteBodyMessage,
  voteMessage,
} from './messages/round';
export { openRoundMessage, roundPhase, roundStatusMessage, type WorkItem, workMessage } from './messages/work';
export {
  cohortRoundMessage,
  type CohortSums,
  cohortSumsMessage,
  type CountedRound,
  type Total,
  totalMessage,
} from './messages/total';

// Evidence and proofs.
export {
  type Evidence,
  evidenceKind,
  evidenceMessage,
  type ReceiptEvidence,
  receiptEvidenceMessage,
} from './messages/evidence';
export {
  attestedOutcomeMessage,
  decisionProofMessage,
  type HeaderLeaf,
  inclusionProofMessage,
  type Standing,
} from './messages/transcript';

// The coordinator's JSON documents.
export { clusterCatalogueSchema } from './cluster-catalogue';
export { suspicionReportSchema } from './suspicion-report';
