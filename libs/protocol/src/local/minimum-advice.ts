/** Explains why a round of the high-level API had too few contributions. It uses only what the coordinator knows. */

interface Participation {
  /** The number of contributions that the coordinator accepted, before the committee checked them. */
  readonly accepted: number;
  readonly signedMinimum: number;
  /** The caller's `minParticipants`. */
  readonly requestedMinimum: number;
  /** Whether the caller closed the round with `performSecureAggregation`, instead of `runRound`. */
  readonly isDirect: boolean;
}

/** States the minimum that applied, its origin, and how to repeat the round. */
export function explainMissedMinimum(participation: Participation): string {
  const retry = participation.isDirect
    ? 'pass `published` to receiveResult of each node that contributed, and then encrypt and collect the signals again'
    : 'call runRound and participate again, with a higher collectMs if routers were late';
  return `${describeShortfall(participation)}. The round's contributions were discarded, so ${retry}`;
}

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
