/** Explains a round that produced no usable result. */
import { type Condition } from '@secagg/conditions/condition';
import { type ListedRound } from '@secagg/coordinator-api/coordinator/replies';
import { type AbortReason } from '@secagg/schema';
import { type KnownAbsences } from '../store/attendance-store';
import { summarise } from '../conditions/render';
import {
  allWithheld,
  coordinatorRestored,
  type Excuse,
  implausible,
  insufficientParticipants,
  modeRemoved,
  noValidProposal,
  undecided,
} from '../conditions/round-conditions';

type Outcome = Pick<ListedRound, 'phase' | 'result'> & { readonly absences?: KnownAbsences | undefined };

const ABORTS: Readonly<Record<AbortReason, (absences?: KnownAbsences) => Condition>> = {
  insufficient_participants: (absences) =>
    insufficientParticipants({ declined: absences?.declined.length ?? 0, wasHopeless: absences?.wasHopeless ?? false }),
  policy: () => modeRemoved(),
  no_valid_proposal: () => noValidProposal(),
  coordinator_restored: () => coordinatorRestored(),
};

/**
 * Returns undefined if the round has a usable result, or has not finished.
 * @param abortReason The reason code that the committee signed, if it aborted the round.
 */
export function explainRound(
  { phase, result, absences }: Outcome,
  abortReason: string | null,
  excuse?: Excuse,
): Condition | undefined {
  if (result?.implausible === true) return implausible();
  if (result?.keys === 0) return allWithheld({ isClosed: Boolean(result.closed), excuse });
  if (phase === 'undecided') return undecided();
  return abortReason !== null && abortReason in ABORTS ? ABORTS[abortReason as AbortReason](absences) : undefined;
}

export function roundAdvice(outcome: Outcome, abortReason: string | null): ListedRound['advice'] {
  const condition = explainRound(outcome, abortReason);
  return condition ? { ...summarise(condition) } : null;
}
