/**
 * The protocol's steps, states and checks, which the services and the CLI are built on. For example, a node calls
 * `checkRound` before it joins a round.
 *
 * The published types mark these names as deprecated, to direct other applications to `index.ts`. The build exempts the
 * types that this library's documented API refers to.
 *
 * This list is frozen. Releases have exported every name in it, so none can be removed. A new public name belongs in
 * `index.ts`, and a new name for Secagg's own projects in `internal.ts`.
 *
 * The list stays in one file despite its length, because an index may re-export only `./low-level` and `./compat`.
 */

// Shared by all roles: steps, named checks and signed documents.
export type { Role, Step, Transitions } from './core/role';
export { type CheckName, checkOf, ensure } from './core/checks/check';
export { hex, type Identity, isSignedBy, openDocument, sameBytes, signDocument } from './core/wire/documents';

// The fleet: its authority, certificates, enrolment and freshness.
export {
  authorityKeysOf,
  certificateOf,
  clusterPolicy,
  corruptCandidates,
  type FleetDocuments,
  type FleetView,
  isClusterMember,
  leastColluders,
  ownKey,
  verifyFleet,
} from './core/fleet/fleet-view';
export {
  type Authority,
  type CertificateRequest,
  clusterTerms,
  type ClusterTerms,
  createAuthority,
  handOver,
  issueCertificate,
  policyTerms,
  type PolicyTerms,
  type RequiredPolicyTerms,
  type RosterTerms,
  signPolicy,
  signRoster,
} from './core/fleet/authority';
export {
  askToEnrol,
  askToRenew,
  type InvitationTerms,
  invitationText,
  invite,
  isEnrolled,
  isRenewalDue,
  LONGEST_INVITATION_MS,
  parseInvitation,
  renewsAt,
  type VerifiedEnrolment,
  verifyEnrolment,
} from './core/fleet/enrolment';
export { certificateProblem, clusterUnknown, documentProblems, nameProblems } from './core/fleet/fleet-problems';
export {
  checkFresh,
  documentHash,
  documentsReport,
  type FreshnessKeyRequest,
  freshnessOf,
  freshnessProblem,
  type FreshnessState,
  type FreshnessStatus,
  type FreshnessTaken,
  isSameProof,
  type Knowing,
  lendFreshnessKey,
  secondsLeft,
  signFreshness,
  signFreshnessWithKey,
  type StatementTerms,
  storedFreshness,
  takeFreshness,
  type VerifiedFreshness,
  verifyFreshness,
} from './core/fleet/freshness';
export { authorityOfRecord, type FleetUpdated, sameDocument, updateFleet } from './core/fleet/update-fleet';
export { namedView } from './core/fleet/view-of-round';

// Epochs and rounds: verifying their terms, planning them and deciding them.
export {
  deriveEpoch,
  epochHash,
  isCurrent,
  isWithinReach,
  serveTogether,
  type VerifiedEpoch,
  verifyEpoch,
} from './core/epoch/verified-epoch';
export {
  type AnnouncedRound,
  configHash,
  MIN_ROBUST_GROUPS,
  ofRoundKey,
  openAnnouncement,
  readAnnouncement,
  roundKey,
  roundToAbort,
  type VerifiedRound,
  verifyAnnouncement,
} from './core/round/verified-round';
export {
  bitOf,
  type CheckedHeader,
  type ContributionSet,
  type DecidedGroup,
  headerHash,
  type VerifiedDecision,
  verifyDecision,
} from './core/round/decision';
export { type LayoutPlan, planLayout } from './core/round/planned-layout';
export { chooseSuite, type TranscriptShape } from './core/round/choose-suite';
export { planInputs, type PlannedInputs } from './core/verified-inputs/terms';

// Privacy costs, budgets and schedules.
export {
  breaksPromise,
  checkLimits,
  clusterBudget,
  effectiveBudget,
  type ExactRound,
  protectionStatement,
  type RoundLimits,
  type RouterLimits,
} from './core/round/budget';
export { noiseStdDevUnits, roundCost, type RoundPrivacyCost, withPrivacyErrors } from './core/round/privacy';
export { type Schedule, scheduleAdvice, type ScheduleAdvice } from './core/round/schedule-advice';

// The router's role.
export {
  checkRound,
  evidenceOfSecondAnnouncement,
  isAnnounced,
  observeRound,
  quarantinedUntil,
  receiveQuarantine,
} from './core/router/check-round';
export {
  buildContribution,
  type BuiltContribution,
  prepareContribution,
  receiveReceipt,
  recordContribution,
} from './core/router/contribute';
export {
  answeredRound,
  openingShown,
  type ProvenDecision,
  settleAborted,
  settleAttested,
  settleByProof,
  type SettledRound,
  settlePublished,
  settleUndecided,
} from './core/router/settle';
export { routerRole } from './core/router/role';
export {
  type Participation,
  type RoundOutcome,
  type RouterContext,
  type RouterEvent,
  type RouterState,
  type ToldQuarantine,
} from './core/router/state';

// The committee member's role.
export { answer, attestOutcome, takeTransfers, transferSeeds } from './core/member/answer';
export { askedToAbort, decidedSet, report, voteAbort, voteReady } from './core/member/vote';
export {
  checkClosing,
  type CheckedView,
  EarlyViews,
  type OpenedViews,
  openViews,
  viewChecker,
  wipeSeeds,
} from './core/member/check-views';
export { checkEpochReach, epochsToErase, ownEpoch, signEpoch, takeSeat } from './core/member/epochs';
export { memberRole } from './core/member/role';
export {
  type EpochSecrets,
  type MemberContext,
  type MemberEvent,
  type MemberRound,
  type MemberSeat,
  type MemberState,
} from './core/member/state';

// The coordinator's role.
export { announceRound, type RoundPlan } from './core/coordinator/announce-round';
export {
  answerTurn,
  attestedOutcome,
  isOpenable,
  leftOut,
  publishRound,
  receiveAnswer,
  receiveOutcome,
  receiveTransfer,
} from './core/coordinator/open-sums';
export {
  type AcceptedElsewhere,
  checkContribution,
  receiveContribution,
} from './core/coordinator/receive-contribution';
export {
  encodeMemberViews,
  showContribution,
  type ShownContribution,
  signClosing,
} from './core/coordinator/member-views';
export {
  acceptedContribution,
  acceptedHeader,
  acceptedParts,
  type StoredContributions,
} from './core/coordinator/round-helpers';
export { receiveEnrolment, waitingEnrolments } from './core/coordinator/enrolments';
export { epochInForce, receiveEpochSignature, receiveSeat, releaseEpochs, startEpoch } from './core/coordinator/epochs';
export { allocatedRho, checkRoom, clusterLedger } from './core/coordinator/ledger';
export {
  highestRoundNumber,
  learnOfAnnouncement,
  type RestoredFrom,
  resumeFromBackup,
} from './core/coordinator/numbering';
export { pastRounds } from './core/coordinator/past-rounds';
export { receiveReport, receiveVote, tickRound } from './core/coordinator/decide-round';
export { coordinatorRole } from './core/coordinator/role';
export { evidenceOfLiars, isExcluded, misbehaviourKey, recordMisbehaviour } from './core/coordinator/standing';
export {
  type CheckedContribution,
  type CoordinatorContext,
  type CoordinatorEvent,
  type CoordinatorState,
  type CoordinatorTimings,
  type EpochState,
  type EpochTerms,
  type Fruitless,
  type Numbering,
  type PastRounds,
  type PieceState,
  roundOf,
  type RoundState,
  type WaitingEnrolment,
} from './core/coordinator/state';
export { type MemberKnows, workFor } from './core/coordinator/work';
export { disputedRouters, evidenceOfDisputes } from './core/coordinator/disputes';

// Results of rounds, and totals over cohorts.
export type { AuditedRound, OpenedRound, OpenedSums } from './core/result/audited-round';
export {
  type OpenedResult,
  publishedResult,
  type RobustReport,
  roundEvidence,
  suspicionEvent,
} from './core/result/published-result';
export { decodeVectorSum, type VectorSummary } from './core/result/vector-result';
export {
  addUp,
  catalogueOf,
  checkTotal,
  largestOf,
  noiseOf,
  openTotal,
  signTotal,
  sumsOfRound,
} from './cohorts/cohort-sums';

// Auditing transcripts.
export { auditInSteps } from './auditor/audit-round';
export { type AuditedFiles, auditFiles, splitTranscript, type TranscriptFiles } from './auditor/transcript-files';

// Evidence of misbehaviour.
export { type Misbehaviour, ProvenMisbehaviour, verifyEvidence } from './accountability/evidence/verify-evidence';
export {
  isHonoured,
  receiptEvidence,
  type ReceiptNotHonoured,
  verifyReceiptEvidence,
} from './accountability/evidence/receipt-not-honoured';

// Proofs of a round's decision, its outcome and a contribution's inclusion.
export { falselyAttested } from './accountability/proofs/attested-outcome';
export {
  type DecidedRound,
  decisionProofOf,
  proofOfRound,
  verifyDecidedRound,
  verifyDecisionProof,
} from './accountability/proofs/decision-proof';
export {
  decidedList,
  type DecidedList,
  type DecidedParts,
  inclusionProof,
  listOfTranscript,
  type VerifiedInclusion,
  type VerifiedStanding,
  verifyInclusionProof,
} from './accountability/proofs/inclusion-proof';
export { observeAttested, type ObservedRound, type Observer } from './accountability/proofs/observed-outcome';

// Robust aggregation: judging groups and identifying suspects.
export { type RobustCombination } from './accountability/robust/combine';
export { type GroupScore } from './accountability/robust/examine';
export type { Implausibility, ImplausibleGroup } from './accountability/robust/plausibility';
export {
  chanceOf,
  type ClusterRecord,
  ERROR_PROBABILITY,
  type KeptRecord,
  MIN_ROUNDS,
  noRounds,
  quarantineEnd,
  recordOf,
  recordRound,
  type RecordTerms,
  type RouterRecord,
  type SuspectOptions,
  type SuspicionEvent,
} from './accountability/robust/cluster-record';

// Parties that run in one process.
export { LocalFleet, type LocalFleetOptions } from './local/local-fleet';
export { LocalCoordinator } from './local/local-coordinator';
export { type CommitteeDesk, LocalMember } from './local/local-member';
export { LocalRouter } from './local/local-router';
