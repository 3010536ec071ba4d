/** Attributes a failed check to a part of the transcript, so that the user knows which file to inspect. */
import { type WordSum } from '@secagg/crypto/internal/pad/words';
import { type Bytes, type Message, SecaggError, type Signed, type Transcript } from '@secagg/schema';
import { policyMessage, rosterMessage } from '@secagg/schema/internal/messages/fleet';
import { unlessRefused } from '@secagg/schema/internal/problems';
import { ensure } from '../checks/check';
import { isSignedBy, sameBytes } from './documents';

/** Runs a check and sets `details.part` on any SecaggError that it throws, unless a nested call has already set it. */
export function inPart<T>(part: string | (() => string), check: () => T): T {
  try {
    return check();
  } catch (error) {
    if (!(error instanceof SecaggError) || error.details.part !== undefined) throw error;
    const name = typeof part === 'string' ? part : part();
    throw new SecaggError(error.code, error.message, { ...error.details, part: name });
  }
}

/** Determines which of `authority_key`, `policy` and `roster` is inconsistent with the other two. */
export function blameFleet(authorityKey: Bytes, documents: { policy: Signed; roster: Signed }): string {
  const isPolicyValid = isGenuine(policyMessage, documents.policy, authorityKey);
  const isRosterValid = isGenuine(rosterMessage, documents.roster, authorityKey);
  if (!isPolicyValid && !isRosterValid) return 'authority_key';
  return isPolicyValid ? 'roster' : 'policy';
}

const isGenuine = <T extends { fleet: string }>(message: Message<T>, signed: Signed, key: Bytes): boolean =>
  unlessRefused(() => isSignedBy(message, message.decode(signed.body).fleet, signed, key)) === true;

/** Throws `recovery_failed` unless the transcript publishes exactly this sum for the group. */
export function checkSum(sum: WordSum, group: number, published: Transcript['sums']): void {
  const index = published.findIndex((entry) => entry.group === group);
  const same = index >= 0 && sameBytes(published[index].words, sum.toPacked());
  const problem = `the published sum of group ${group} does not match the recomputed sum`;
  ensure('sum.recomputed', same, 'recovery_failed', problem, { part: `sums[${index}]` });
}
