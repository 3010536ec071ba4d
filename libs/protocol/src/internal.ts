/** Exports for Secagg's own projects. They are not public, and may change in any release. */
export { canBeAccidental } from './accountability/evidence/verify-evidence';
export { auditAfterPresence, auditPresence } from './auditor/audit-round';
export { findTermsConflict, listNoiseByKey } from './cohorts/cohort-sums';
export { findPendingSetup, listEligibleCandidates, proposeWithEmptySeat } from './core/coordinator/epochs';
export { createDecayAllocation, type DecayAllocation } from './core/coordinator/ledger';
export { hasSkipped, isSkippedEpoch, listUsedNumbers, resumeAfterRollback } from './core/coordinator/numbering';
export { isAsLong, type PairTraffic, type Traffic, wouldOpen } from './core/coordinator/pair-traffic';
export { receiveProgressProof } from './core/coordinator/progress-proofs';
export { type VerifiedReader, verifyReader } from './core/coordinator/readers';
export { assemblePresence, assembleTranscript } from './core/coordinator/transcripts';
export { BACKDATED_MS, predates } from './core/fleet/enrolment';
export {
  applyPeriodQuorum,
  type FleetChoices,
  HONEST_BY_DEFAULT,
  MIN_HONEST,
  type Owners,
  recommendCommittee,
  recommendQuorum,
  recommendRoutersPerPair,
  type RecommendedTerms,
  recommendTerms,
  ASSUMED_ROUTERS,
} from './core/fleet/recommended-terms';
export { parseReadProof, type ReaderKeys, signRead } from './core/fleet/signed-read';
export { MAX_FIRST_NUMBER, minCommitteeSize } from './core/epoch/verified-epoch';
export { listGraceStarts, provesReplacement, recordReplacements } from './core/member/replacement';
export { DEFAULT_NODE_LIMITS, whileCounted } from './core/round/budget';
export { isCheaperThanPad } from './core/round/choose-suite';
export { isSameDecision } from './core/round/decision';
export { getPresenceHash, type VerifiedPresence } from './core/round/openings';
export { getPresenceThreshold, listOpenPairs, planPairMinimum, planPairVariance } from './core/round/pair-minimum';
export {
  COORDINATOR_BYTES_PER_MS,
  countDecided,
  getAttestationTimes,
  MIN_ATTESTATION_MS,
  NODE_BYTES_PER_MS,
} from './core/round/attestation-time';
export { getWaitFactor } from './core/round/committee-time';
export { findQuotaRowsMs, PREPARATION_MS } from './core/round/preparation-time';
export { getSampling, PPM } from './core/round/privacy';
export {
  allowsSampledRounds,
  describeSampling,
  findSamplingObstacle,
  getDrawnEpsilonLimit,
  getNoiseUnits,
  windowEpsilon,
} from './core/round/sampling';
export { applySignedLayout } from './core/round/signed-layout';
export { findScheduleProblem } from './core/round/schedule-advice';
export {
  countRouters,
  describeMissingPeriods,
  findPeriodsConflict,
  getPeriodMinimum,
  listRouters,
} from './core/round/periods';
export { checkMark, findMark } from './core/router/mark';
export { type AssumedCharge, boundPredecessor, getLatestChargeDate, limitsSpending } from './core/router/predecessor';
export { screenResult } from './local/screen-result';
export {
  estimateProvenBytes,
  fitParticipants,
  HEADER_BYTES,
  MAX_CONTRIBUTIONS_BYTES,
} from './core/verified-inputs/capacity';
export { chargeForgottenRound, getForgottenChargeDate } from './core/router/forgotten-rounds';
export { listAbsent } from './core/coordinator/past-rounds';
export { listEligibleRouters } from './core/fleet/fleet-view';
export { getHighestMinimum } from './core/router/round-bounds';
export { findOnlineKey, measureLifetimes } from './core/fleet/lifetimes';
