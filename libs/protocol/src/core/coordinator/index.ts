export * from './announce-round';
export {
  answerTurn,
  attestedOutcome,
  buildTranscript,
  decidedRouters,
  isOpenable,
  isToAttest,
  leftOut,
  publishRound,
  receiveAnswer,
  receiveOutcome,
  receiveTransfer,
} from './open-sums';
export * from './receive-contribution';
export * from './member-views';
export {
  acceptedContribution,
  acceptedHeader,
  acceptedParts,
  type StoredContributions,
  storedParts,
} from './round-helpers';
export { receiveEnrolment, waitingEnrolments } from './enrolments';
export * from './epochs';
export { allocatedRho, checkRoom, clusterLedger } from './ledger';
export { highestRoundNumber, learnOfAnnouncement, newestEpoch, type RestoredFrom, resumeFromBackup } from './numbering';
export { pastRounds } from './past-rounds';
export * from './decide-round';
export * from './role';
export * from './standing';
export * from './state';
export * from './work';
export { disputedRouters, evidenceOfDisputes } from './disputes';
