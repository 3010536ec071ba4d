/**
 * Exports for Secagg's own projects. They are not public, and may change in any release. They stay in one file because
 * they form one entry point, without logic.
 */
export { isHonoured, receiptEvidence, verifyReceiptEvidence } from './accountability/evidence/receipt-not-honoured';
export {
  canBeAccidental,
  encodeEvidence,
  evidenceOfTwo,
  type Misbehaviour,
  ProvenMisbehaviour,
  verifyEvidence,
} from './accountability/evidence/verify-evidence';

export { falselyAttested, verifyAttestedOutcome } from './accountability/proofs/attested-outcome';
export {
  type DecidedRound,
  decisionProofOf,
  proofOfRound,
  verifyDecidedRound,
  verifyDecisionProof,
} from './accountability/proofs/decision-proof';
export {
  type DecidedList,
  decidedList,
  inclusionProof,
  listOfTranscript,
  type VerifiedInclusion,
  verifyInclusionProof,
} from './accountability/proofs/inclusion-proof';
export { observeAttested } from './accountability/proofs/observed-outcome';

export { auditAfterPresence, auditInSteps, auditPresence } from './auditor/audit-round';
export { auditFiles, splitTranscript, type TranscriptFiles } from './auditor/transcript-files';

export {
  addUp,
  catalogueOf,
  checkTotal,
  findTermsConflict,
  largestOf,
  listNoiseByKey,
  noiseOf,
  openTotal,
  signTotal,
  sumsOfRound,
  verifyCohortRound,
} from './cohorts/cohort-sums';

export { type Role, type Step } from './core/role';

export { type CheckName, checkOf, ensure } from './core/checks/check';

export { announceRound, type RoundPlan } from './core/coordinator/announce-round';
export { receiveReport, receiveVote, tickRound } from './core/coordinator/decide-round';
export { disputedRouters, evidenceOfDisputes } from './core/coordinator/disputes';
export { receiveEnrolment, waitingEnrolments } from './core/coordinator/enrolments';
export {
  epochInForce,
  findPendingSetup,
  listEligibleCandidates,
  proposeWithEmptySeat,
  receiveEpochSignature,
  receiveSeat,
  releaseEpochs,
  startEpoch,
} from './core/coordinator/epochs';
export {
  allocatedRho,
  checkRoom,
  clusterLedger,
  createDecayAllocation,
  type DecayAllocation,
} from './core/coordinator/ledger';
export {
  encodeMemberViews,
  showContribution,
  type ShownContribution,
  signClosing,
} from './core/coordinator/member-views';
export {
  hasSkipped,
  highestRoundNumber,
  isSkippedEpoch,
  learnOfAnnouncement,
  listUsedNumbers,
  newestEpoch,
  type RestoredFrom,
  resumeAfterRollback,
  resumeFromBackup,
} from './core/coordinator/numbering';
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
export { isAsLong, type PairTraffic, type Traffic, wouldOpen } from './core/coordinator/pair-traffic';
export { listAbsent, pastRounds } from './core/coordinator/past-rounds';
export { receiveProgressProof } from './core/coordinator/progress-proofs';
export { MAX_READ_SKEW_MS, type VerifiedReader, verifyReader } from './core/coordinator/readers';
export {
  type AcceptedElsewhere,
  checkContribution,
  receiveContribution,
} from './core/coordinator/receive-contribution';
export { coordinatorRole, evolveCoordinator } from './core/coordinator/role';
export {
  acceptedContribution,
  acceptedHeader,
  acceptedParts,
  type StoredContributions,
} from './core/coordinator/round-helpers';
export { evidenceOfLiars, isExcluded, misbehaviourKey, recordMisbehaviour } from './core/coordinator/standing';
export {
  type CheckedContribution,
  type CoordinatorContext,
  type CoordinatorEvent,
  type CoordinatorState,
  type CoordinatorTimings,
  emptyCoordinator,
  type EpochState,
  type Fruitless,
  type PastRounds,
  roundOf,
  type RoundState,
  type WaitingEnrolment,
} from './core/coordinator/state';
export { assemblePresence, assembleTranscript } from './core/coordinator/transcripts';
export { workFor } from './core/coordinator/work';

export {
  checkEpochTerms,
  deriveEpoch,
  epochHash,
  isCurrent,
  isWithinReach,
  MAX_FIRST_NUMBER,
  minCommitteeSize,
  serveTogether,
  verifyEpoch,
} from './core/epoch/verified-epoch';

export {
  type Authority,
  type CertificateRequest,
  type ClusterTerms,
  clusterTerms,
  createAuthority,
  handOver,
  issueCertificate,
  type PolicyTerms,
  policyTerms,
  signPolicy,
  signRoster,
} from './core/fleet/authority';
export {
  askToEnrol,
  askToRenew,
  BACKDATED_MS,
  invitationText,
  invite,
  isEnrolled,
  isRenewalDue,
  LONGEST_INVITATION_MS,
  parseInvitation,
  predates,
  renewsAt,
  type VerifiedEnrolment,
  verifyEnrolment,
} from './core/fleet/enrolment';
export { certificateProblem, clusterUnknown, documentProblems, nameProblems } from './core/fleet/fleet-problems';
export {
  authorityKeysOf,
  certificateOf,
  clusterPolicy,
  corruptCandidates,
  type FleetDocuments,
  type FleetView,
  isClusterMember,
  leastColluders,
  listEligibleRouters,
  ownKey,
  verifyFleet,
} from './core/fleet/fleet-view';
export {
  checkFresh,
  documentHash,
  documentsReport,
  freshnessOf,
  freshnessProblem,
  type FreshnessStatus,
  type FreshnessTaken,
  isSameProof,
  lendFreshnessKey,
  secondsLeft,
  signFreshness,
  signFreshnessWithKey,
  storedFreshness,
  takeFreshness,
  type VerifiedFreshness,
  verifyFreshness,
} from './core/fleet/freshness';
export { findOnlineKey, measureLifetimes } from './core/fleet/lifetimes';
export {
  applyPeriodQuorum,
  ASSUMED_ROUTERS,
  DEFAULT_OWNERS,
  MIN_HONEST,
  type Owners,
  recommendCommittee,
  recommendQuorum,
} from './core/fleet/recommended-terms';
export { parseReadProof, type ReaderKeys, signRead } from './core/fleet/signed-read';
export { authorityOfRecord, type FleetUpdated, updateFleet } from './core/fleet/update-fleet';
export { namedView } from './core/fleet/view-of-round';

export { answer, attestOutcome, takeTransfers, transferSeeds } from './core/member/answer';
export {
  checkClosing,
  EarlyViews,
  type OpenedViews,
  openViews,
  viewChecker,
  wipeSeeds,
} from './core/member/check-views';
export { checkEpochReach, epochsToErase, ownEpoch, signEpoch, takeSeat } from './core/member/epochs';
export { listGraceStarts, provesReplacement, recordReplacements } from './core/member/replacement';
export { evolveMember, memberRole } from './core/member/role';
export { emptyMember, type EpochSecrets, type MemberEvent, type MemberState } from './core/member/state';
export { askedToAbort, decidedSet, report, voteAbort, voteReady } from './core/member/vote';

export { type OpenedRound, type OpenedSums } from './core/result/audited-round';
export { publishedResult, roundEvidence } from './core/result/published-result';
export { decodeVectorSum } from './core/result/vector-result';

export {
  COORDINATOR_BYTES_PER_MS,
  countDecided,
  getAttestationTimes,
  MIN_ATTESTATION_MS,
  NODE_BYTES_PER_MS,
} from './core/round/attestation-time';
export {
  breaksPromise,
  checkLimits,
  clusterBudget,
  DEFAULT_NODE_LIMITS,
  effectiveBudget,
  protectionStatement,
  whileCounted,
} from './core/round/budget';
export { chooseSuite, isCheaperThanPad } from './core/round/choose-suite';
export { getWaitFactor } from './core/round/committee-time';
export {
  bitOf,
  type CheckedHeader,
  decisionHash,
  headerHash,
  headersRoot,
  isSameDecision,
  reportsHash,
  type VerifiedDecision,
  verifyDecision,
} from './core/round/decision';
export {
  applyMinimums,
  countOpened,
  getOpening,
  getOpeningHash,
  limitAudit,
  hidesCounts,
  listStages,
  type VerifiedPresence,
} from './core/round/openings';
export {
  countNeededScores,
  countNeededValues,
  getMeasureThreshold,
  getPresenceThreshold,
  listOpenPairs,
  planPairMinimum,
  planPairVariance,
  readVariance,
} from './core/round/pair-minimum';
export {
  countRouters,
  describeMissingPeriods,
  findPeriodsConflict,
  getCarryingMinimum,
  getPeriodMinimum,
  listRouters,
} from './core/round/periods';
export { advanceSchedule, findAttemptTime, planCarried, type SpanSchedule } from './core/round/span-schedule';
export { planLayout } from './core/round/planned-layout';
export { findQuotaRowsMs, PREPARATION_MS } from './core/round/preparation-time';
export {
  noiseStdDevUnits,
  noiseVariance,
  roundCost,
  withNoise,
  withPrivacyErrors,
  worstCaseRho,
  worstCaseUnits,
} from './core/round/privacy';
export { findScheduleProblem, scheduleAdvice } from './core/round/schedule-advice';
export { applySignedLayout } from './core/round/signed-layout';
export { checkSingleSum } from './core/round/single-sum';
export {
  type AnnouncedRound,
  configHash,
  deriveRound,
  groupOf,
  ofRoundKey,
  openAnnouncement,
  readAnnouncement,
  roundBinding,
  roundKey,
  roundToAbort,
  type VerifiedRound,
  verifyAnnouncement,
} from './core/round/verified-round';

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
  contribute,
  prepareContribution,
  receiveReceipt,
  recordContribution,
} from './core/router/contribute';
export { chargeForgottenRound, getForgottenChargeDate } from './core/router/forgotten-rounds';
export { findPeriodEnd, getShortestPeriod } from './core/router/elapsed-period';
export { checkMark, findMark } from './core/router/mark';
export { type AssumedCharge, boundPredecessor, getLatestChargeDate, limitsSpending } from './core/router/predecessor';
export { evolveRouter, routerRole } from './core/router/role';
export { getHighestMinimum } from './core/router/round-bounds';
export {
  answeredRound,
  openingShown,
  settleAborted,
  settleAttested,
  settleByProof,
  settlePublished,
  settleUndecided,
} from './core/router/settle';
export {
  emptyRouter,
  type Participation,
  type RouterContext,
  type RouterEvent,
  type RouterState,
} from './core/router/state';

export {
  estimateProvenBytes,
  fitParticipants,
  HEADER_BYTES,
  MAX_CONTRIBUTIONS_BYTES,
} from './core/verified-inputs/capacity';
export { planInputs } from './core/verified-inputs/terms';

export {
  hex,
  type Identity,
  isSignedBy,
  openDocument,
  sameBytes,
  sameDocument,
  signDocument,
} from './core/wire/documents';

export { LocalCoordinator } from './local/local-coordinator';
export { toEncryptedContribution } from './local/contribution-json';
export { signRequest } from './local/signed-requests';
export { LocalFleet, type LocalFleetOptions } from './local/local-fleet';
export { type CommitteeDesk, LocalMember, runCommittee } from './local/local-member';
export { type ModelledOutcome, type ModelledVector, RoundSeries } from './local/carry-model';
export { LocalRouter } from './local/local-router';
export {
  addFleetNoise,
  decodeUnscreened,
  getFleetVariance,
  type ModelledRound,
  openSums,
  serveRounds,
} from './local/round-model';
export { screenResult } from './local/screen-result';
export { describeSampling, windowEpsilon } from './stored-rounds/sampled-ledger';

// The declared terms of a policy, and the functions that use them.
export { getFlag, OPTION_TERMS } from './policy/all-terms';
export { type PolicyChoices, type TermOptions } from './policy/choices';
export { explainConflict } from './policy/conflicts';
export {
  describeGuarantee,
  describeOwnLimits,
  formatGuarantee,
  type GuaranteeSettings,
  readSignalClauses,
  summariseGuarantee,
} from './policy/describe-guarantee';
export { describePairs, listChanges, warnAboutChanges, warnAboutTerms } from './policy/describe-terms';
export { type ChosenMinimums, type FleetFacts, type SignedCluster } from './policy/draft';
export { type PlannedPolicy, planPolicy } from './policy/plan-policy';
export { describeAdditions, listDeclined, listMissing, type NamedProtection } from './policy/protections';
export { recommendTerms, UNNAMED_CLUSTER } from './policy/recommend-terms';
export { compareReleases, findRequiredRelease, POLICY_RELEASE } from './policy/releases';
export { type HelpGroup, type Member, type Term, TermError } from './policy/term';
export { DEFAULT_BUDGET, warnAboutRefill } from './policy/terms/budget';
export { numberRouters } from './policy/terms/committee';
export { describeLayout } from './policy/terms/measures';
export { formatDetectableTasks } from './policy/terms/names';
export {
  parseRoutersPerPair,
  planMinimum,
  recommendRoutersPerPair,
  warnAboutClosedPairs,
  warnAboutLiars,
} from './policy/terms/pair-minimum';
export { fitChosenMinimum, followColluders } from './policy/terms/participants';
export { getLowestMinimum } from './policy/terms/quorum-reliance';
export { describePeriods, MAX_PERIOD_MS } from './policy/terms/periods';
export { explainOversizedQuotas, hasQuotas } from './policy/terms/quotas';
export { describeReaders } from './policy/terms/readers';
export { hasOneOwnerLimit, retainRequestLimit } from './policy/terms/request-limit';
export {
  findReliedTerms,
  getReliedTerms,
  listTermsNeedingConsent,
  listWeakerTerms,
  type ReliedTerms,
  reliedTermsSchema,
  strengthenTerms,
  type WeakerTerm,
} from './policy/weaker-terms';
export { formatRoundEpsilon } from './policy/wording';
export { type ExpectedRound } from './core/round/pair-minimum';
export type { ContributionSet } from './core/round/decision';
export type { SettledRound } from './core/router/settle';
export type { TermValues } from './policy/choices';
