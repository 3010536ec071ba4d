/** Explains why a round of the high-level API had too few contributions. It uses only what the coordinator knows. */

export interface Participation {
  /** The number of contributions that the coordinator accepted, before the committee checked them. */
  readonly accepted: number;
  readonly signedMinimum: number;
  /** The caller's `minParticipants`. */
  readonly requestedMinimum: number;
}

export const isBelowMinimum = ({ accepted, signedMinimum, requestedMinimum }: Participation): boolean =>
  accepted < Math.max(signedMinimum, requestedMinimum);

const NEXT_STEPS = {
  open:
    'The round is still open and retains its contributions, so collect more and call performSecureAggregation again. ' +
    'To give up, call abortRound, and pass its `published` to receiveResult of each node that contributed',
  aborted:
    "The round's contributions were discarded, so pass `published` to receiveResult of each node that contributed, " +
    'and then encrypt and collect the signals again',
  timedOut:
    "The round's contributions were discarded, so call runRound and participate again, with a higher collectMs if " +
    'routers were late',
};

/**
 * States the minimum that applied, its origin, and how to continue.
 * @param state `timedOut` is for `runRound`, and the other values are for a coordinator with its own committee.
 */
export const explainMissedMinimum = (participation: Participation, state: keyof typeof NEXT_STEPS): string =>
  `${describeShortfall(participation)}. ${NEXT_STEPS[state]}`;

function describeShortfall({ accepted, signedMinimum, requestedMinimum }: Participation): string {
  const needed = Math.max(signedMinimum, requestedMinimum);
  if (accepted >= needed)
    return (
      `expected at least ${signedMinimum} valid contributions, but the committee confirmed too few of the ` +
      `${accepted} that arrived; invalidSenders lists any routers whose contributions were provably invalid`
    );
  const origin =
    requestedMinimum > signedMinimum
      ? `this call's minParticipants raised the signed minimum of ${signedMinimum}`
      : "the keys sign that minimum, and this call's minParticipants cannot lower it";
  return `expected at least ${needed} valid contributions, got ${accepted}; ${origin}`;
}
