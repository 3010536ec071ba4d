import { getWaitFactor } from '../round/committee-time';
import { type CoordinatorContext, type CoordinatorTimings, type RoundState } from './state';

/** Returns the timings of a closed round. They exceed the configured timings if the round is large. */
export function getRoundTimings(
  { verified, headers, presence }: RoundState,
  { timings }: CoordinatorContext,
): CoordinatorTimings {
  const factor = getWaitFactor(verified.config, headers.length);
  if (factor === 1 && !presence) return timings;
  return {
    reportGraceMs: factor * timings.reportGraceMs,
    // Before each later answer, a member also downloads and audits the previous opening.
    answerGraceMs: (presence ? 2 : 1) * factor * timings.answerGraceMs,
    proposalTimeoutMs: factor * timings.proposalTimeoutMs,
    // The proposal and the votes each have one proposal timeout.
    undecidedTimeoutMs: timings.undecidedTimeoutMs + 2 * (factor - 1) * timings.proposalTimeoutMs,
  };
}
