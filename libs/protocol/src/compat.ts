/**
 * Names that earlier releases exported, and that no other app or library of Secagg imports. This library may still use
 * them itself, and tests and tools may import them.
 *
 * This list is frozen: do not add or delete a name. If the product needs one again, move it to `low-level.ts`.
 */

// The fleet: its authority, certificates, enrolment and freshness.
export {
  allowsVersion,
  authorityKeys,
  authorityOf,
  checkClusterMember,
  checkFleetCurrent,
  isRevokedSince,
  rivalHandOvers,
} from './core/fleet/fleet-view';
export { freshnessLeft } from './core/fleet/freshness';
export { evolveFleet } from './core/fleet/update-fleet';
export { viewOfRound } from './core/fleet/view-of-round';

// Epochs and rounds: verifying their terms, planning them and deciding them.
export { checkEpochTerms, MAX_NUMBER_GAP } from './core/epoch/verified-epoch';
export {
  agreement,
  areEnoughGroups,
  checkRoundTime,
  deriveRound,
  groupOf,
  isUsable,
  reachesMinimum,
  roundBinding,
  type SetRules,
} from './core/round/verified-round';
export {
  checkDecided,
  checkEnoughGroups,
  checkHeader,
  checkOrder,
  checkReporters,
  decisionHash,
  decisionOf,
  deriveSet,
  headerHashOf,
  headersRoot,
  openReport,
  readyBody,
  reportsHash,
  verifyVote,
} from './core/round/decision';
export { largestTranscript } from './core/round/choose-suite';

// Privacy costs, budgets and schedules.
export {
  createPolicyCheck as allowIn,
  chargeEndMs,
  checkClipNorm,
  honestQuorum,
  LONGEST_CHARGE_DAYS,
  noiseVariance,
  withNoise,
  worstCaseRho,
  worstCaseUnits,
} from './core/round/privacy';

// The router's role.
export { contribute } from './core/router/contribute';
export { participationOf } from './core/router/settle';
export { evolveRouter } from './core/router/role';
export { emptyRouter } from './core/router/state';

// The committee member's role.
export { evolveMember } from './core/member/role';
export { emptyMember } from './core/member/state';

// The coordinator's role.
export { planRound } from './core/coordinator/announce-round';
export { decidedRouters, isToAttest } from './core/coordinator/open-sums';
export { buildTranscript } from './core/coordinator/transcripts';
export { memberViews } from './core/coordinator/member-views';
export { storedParts } from './core/coordinator/round-helpers';
export { newestEpoch } from './core/coordinator/numbering';
export { evolveCoordinator } from './core/coordinator/role';
export { applyMisbehaviour, checkStanding, provenQuarantineEnd } from './core/coordinator/standing';
export { emptyCoordinator, epochOf } from './core/coordinator/state';

// Results of rounds, and totals over cohorts.
export { groupScores, publishedResultBytes } from './core/result/published-result';
export { verifyCohortRound } from './cohorts/cohort-sums';

// Auditing transcripts.
export { type JoinedTranscript, joinTranscript } from './auditor/transcript-files';

// Evidence of misbehaviour.
export {
  type Accusation,
  AUTHORITY,
  encodeEvidence,
  evidenceOfTwo,
  type EvidenceParts,
  refuseSecond,
  signedCertificate,
} from './accountability/evidence/verify-evidence';

// Proofs of a round's decision, its outcome and a contribution's inclusion.
export { verifyAttestedOutcome } from './accountability/proofs/attested-outcome';
export { verifyStanding } from './accountability/proofs/inclusion-proof';

// Robust aggregation: judging groups and identifying suspects.
export { type CombinedGroups, combineGroups } from './accountability/robust/combine';
export { type ExaminedGroups, examineGroups } from './accountability/robust/examine';
export type { GroupSums } from './accountability/robust/plausibility';
export {
  binomialUpperTail,
  evolveSuspicion,
  noSuspicion,
  type Suspect,
  suspects,
  type SuspicionState,
} from './accountability/robust/cluster-record';

// Parties that run in one process.
export { runCommittee } from './local/local-member';
export { fromEncryptedContribution, toEncryptedContribution } from './local/contribution-json';

// Aliases for names that earlier releases exported.
export { isCurrent as isOfNow } from './core/epoch/verified-epoch';
export { roundBinding as inRound } from './core/round/verified-round';
export { decideTheSame, isByAccident, mostCarriedInto } from './deprecated';
