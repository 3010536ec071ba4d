/** Helpers shared by the steps of a round, for handling members' statements and previously accepted contributions. */
import {
  type Bytes,
  type Contribution,
  type MemberIndex,
  type PartyId,
  SecaggError,
  type Signed,
} from '@secagg/schema';
import { itemsIn, viewCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import { headerMessage } from '@secagg/schema/internal/messages/round';
import { refuseSecond } from '../../accountability/evidence/verify-evidence';
import { type Step } from '../role';
import { type CheckedHeader, headerHash, type VerifiedDecision } from '../round/decision';
import { sameBytes } from '../wire/documents';
import { type CheckedContribution, type CoordinatorEvent, type RoundState } from './state';

export const noChange: Step<CoordinatorEvent> = { events: [], reply: undefined };

export function readyDecision(round: RoundState): VerifiedDecision {
  if (round.decision?.body.kind !== 'ready')
    throw new SecaggError('no_decision', 'the round has no ready decision', round.verified.at);
  return round.decision;
}

/**
 * For each statement that a member may make once per round: the check, error code and verb used to reject a second one.
 */
const singleStatements = {
  'two-reports': ['report.once', 'duplicate', 'reported'],
  'two-votes': ['vote.once', 'already_voted', 'voted'],
  'two-answers': ['answer.once', 'duplicate', 'answered'],
} as const;

/**
 * Returns whether a member already sent exactly this statement.
 * @throws SecaggError if the member sent a different statement, with both statements as evidence.
 */
export function isRepeated(
  { verified: round }: RoundState,
  kind: keyof typeof singleStatements,
  member: MemberIndex,
  held: Signed | undefined,
  statement: Signed,
): boolean {
  if (!held) return false;
  if (sameBytes(held.body, statement.body)) return true;
  const [check, code, did] = singleStatements[kind];
  const { body, certificate } = round.epoch;
  const party = body.members[member].id;
  const accusation = { kind, party, statements: [held, statement], epoch: certificate } as const;
  return refuseSecond(check, round.view, accusation, code, `${party} has already ${did} differently`, round.at);
}

/**
 * Runs a check of an encoding, and names the part and its sender in the error.
 * @throws SecaggError `malformed` if the length is wrong for the round, or `not_canonical` for invalid words.
 */
export function checkEncoding(part: string, at: SecaggError['details'], check: () => void): void {
  try {
    check();
  } catch (error) {
    if (!(error instanceof SecaggError)) throw error;
    throw new SecaggError(error.code, `the ${part} does not fit this round: ${error.message}`, at);
  }
}

export const getMemberId = (round: RoundState, member: MemberIndex): string =>
  round.verified.epoch.body.members[member].id;

/**
 * Returns whether the members that have not voted `ready` are enough to form a quorum for an abort. If they are not,
 * requesting an abort would only split the vote.
 */
export function canAbort({ votes, verified: round }: RoundState): boolean {
  const ready = [...votes.values()].filter(({ body }) => body.kind === 'ready').length;
  return ready <= round.epoch.size - round.epoch.quorum;
}

/**
 * Returns whether the coordinator is still requesting votes. It continues to request votes on the proposal during an
 * abort, and requests either kind of vote for an undecided round until the round is evicted from memory.
 */
export const isVotedOn = ({ phase, decision }: RoundState): boolean =>
  phase === 'voting' || phase === 'aborting' || (phase === 'undecided' && !decision);

/** Decodes the stored bytes of an accepted contribution without validating them again. */
export const acceptedParts = (bytes: Bytes): Contribution => viewCanonical(bytes) as Contribution;

/**
 * Copies a signed header. Headers stay in memory for the whole round, so they must not retain the buffer of the entire
 * contribution.
 */
export const ownCopy = ({ body, signature }: Signed): Signed => ({ body: body.slice(), signature: signature.slice() });

/** Rebuilds the result of `checkContribution` for bytes that were already accepted, without repeating the checks. */
export function acceptedContribution(bytes: Bytes): CheckedContribution {
  const contribution = acceptedParts(bytes);
  return { checked: acceptedHeader(contribution.header), contribution };
}

/** Decodes the header of an accepted contribution without repeating the checks. */
export function acceptedHeader(header: Signed): CheckedHeader {
  const signed = ownCopy(header);
  return { signed, header: headerMessage.view(signed.body), hash: headerHash(signed) };
}

/** The accepted contributions that a step needs. The caller must load them before running the step. */
export type StoredContributions = ReadonlyMap<PartyId, Bytes>;

/**
 * Decodes a router's stored contribution.
 * @throws SecaggError `internal` if the caller did not load it.
 */
export function storedParts(stored: StoredContributions, router: PartyId): Contribution {
  return acceptedParts(getStored(stored, router));
}

/** Returns the ciphertext of {@link storedParts} without decoding the other parts. */
export function storedCiphertext(stored: StoredContributions, router: PartyId): Bytes {
  // The keys are sorted by length: boxes, header, ciphertext, commitments.
  const [, , , , , ciphertext] = itemsIn(getStored(stored, router));
  return viewCanonical(ciphertext) as Bytes;
}

function getStored(stored: StoredContributions, router: PartyId): Bytes {
  const bytes = stored.get(router);
  if (!bytes) throw new SecaggError('internal', 'a required contribution was not loaded', { party: router });
  return bytes;
}
