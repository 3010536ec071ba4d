/** A verified epoch certificate, which fixes the committee and its keys (docs/design/protocol.md, "Epochs"). */
import { sealingSuite } from '@secagg/crypto';
import { pieces, quorum, usableThreshold } from '@secagg/crypto/internal/replication/committee';
import { domainHash } from '@secagg/crypto/internal/transcript/hashing';
import { type Bytes, type Epoch, type EpochCertificate, type PartyId, type SubsetMask } from '@secagg/schema';
import { checkBytes } from '@secagg/schema/internal/bytes';
import { epochMessage } from '@secagg/schema/internal/messages/epoch';
import { ensure, under } from '../checks/check';
import { type CheckName } from '../checks/names';
import { allowsVersion, certificateOf, type FleetView } from '../fleet/fleet-view';
import { hex, isSignedBy, sameBytes } from '../wire/documents';

export interface VerifiedEpoch {
  readonly body: Epoch;
  readonly hash: Bytes;
  readonly certificate: EpochCertificate;
  readonly size: number;
  readonly threshold: number;
  /** The number of votes required for a decision. */
  readonly quorum: number;
  /** The number of members that must be able to use a contribution for it to be included. */
  readonly usableThreshold: number;
  /** Every subset of t-1 members as a bit mask, in increasing order. */
  readonly pieces: readonly SubsetMask[];
}

/**
 * The largest accepted jump in round or epoch numbers. Gaps are allowed, but the limit prevents an attacker from
 * exhausting the number space and locking a party out of all later rounds.
 */
export const MAX_NUMBER_GAP = 2 ** 20;
/** The highest number accepted by a party that has not seen any yet. It allows one number per second for 136 years. */
export const MAX_FIRST_NUMBER = 2 ** 32;

/**
 * Returns whether a round or epoch number is close enough to the highest known one. `highest` is 0 if none is known.
 */
export const isWithinReach = (number: number, highest: number): boolean =>
  number <= (highest === 0 ? MAX_FIRST_NUMBER : highest + MAX_NUMBER_GAP);

/** The part of a party's state in which its owner has extended its reach. */
export interface ExtendedReach {
  /** The party also accepts the numbers that are within reach of this one. Absent or 0 if the owner has set none. */
  reachFrom?: number;
}

/** Records the number from which the party's owner allows it to measure its reach, or 0 to withdraw that. */
export interface ReachExtended {
  readonly type: 'reach-extended';
  readonly from: number;
}

/** Like {@link isWithinReach}, but also accepts the numbers that the party's owner has allowed. */
export const canReach = ({ reachFrom = 0 }: ExtendedReach, number: number, highest: number): boolean =>
  isWithinReach(number, highest) || (reachFrom > 0 && isWithinReach(number, reachFrom));

export const epochHash = (body: Bytes): Bytes => {
  checkBytes('body', body);
  return domainHash('epoch', body);
};

/**
 * Returns whether an epoch is currently valid: it has not expired, and its expiry is not so distant that it must have
 * been created while clocks were ahead.
 */
export const isCurrent = (
  { policy }: FleetView,
  { not_after_ms }: Pick<Epoch, 'not_after_ms'>,
  nowMs: number,
): boolean =>
  nowMs <= not_after_ms && not_after_ms <= nowMs + policy.committee.max_epoch_ms + policy.clock_tolerance_ms;

/**
 * Returns whether the policy allows an epoch's sealing suite. Epochs created under the current policy must use its
 * first suite, so the coordinator has no choice. Epochs from an older policy may use any suite that is still listed.
 */
const isSuiteAllowed = ({ policy }: FleetView, { policy_version, sealing_suite }: Epoch): boolean =>
  policy_version === policy.version
    ? sealing_suite === policy.sealing_suites[0]
    : policy.sealing_suites.includes(sealing_suite);

/**
 * Returns the fewest members that an epoch may have. A committee of m = 3t-2 may leave one seat empty, because m and
 * m-1 members both have the quorum 2t-1. Any two quorums among the m candidates therefore still share t members, even
 * in different epochs (Malkhi and Reiter, "Byzantine Quorum Systems", 1998: dissemination quorums with f = t-1).
 */
export const minCommitteeSize = ({ size, threshold }: Pick<VerifiedEpoch, 'size' | 'threshold'>): number =>
  threshold >= 2 && size === 3 * threshold - 2 ? size - 1 : size;

/**
 * Checks an epoch body against the policy, as a member does before signing it.
 * @throws SecaggError `policy`, or a certificate error such as `wrong_role`.
 */
export function checkEpochTerms(view: FleetView, epoch: Epoch, atMs: number): void {
  const { committee, clock_tolerance_ms } = view.policy;
  const { members, threshold } = epoch;
  const rejectUnless = (check: CheckName, allowed: boolean, what: string): void =>
    ensure(check, allowed, 'policy', `epoch ${epoch.epoch}: ${what}`, { epoch: epoch.epoch });
  rejectUnless('epoch.committee', epoch.fleet === view.fleet, 'belongs to a different fleet');
  rejectUnless('epoch.committee', allowsVersion(view, epoch.v), `protocol version ${epoch.v} is not allowed`);
  const isSizeAllowed = members.length >= minCommitteeSize(committee) && members.length <= committee.size;
  const asPolicy = isSizeAllowed && threshold === committee.threshold;
  rejectUnless('epoch.committee', asPolicy, 'the committee size or threshold does not match the policy');
  rejectUnless('epoch.committee', isSuiteAllowed(view, epoch), 'the sealing suite does not match the policy');
  const isShort = epoch.not_after_ms <= atMs + committee.max_epoch_ms + clock_tolerance_ms;
  rejectUnless('epoch.lifetime', isShort, 'lasts longer than the policy allows');
  // Comparing the first bytes avoids a native call for nearly every pair of keys.
  const distinct = (keys: Bytes[]): boolean =>
    keys.every((key, i) => keys.findIndex((other) => other[0] === key[0] && sameBytes(other, key)) === i);
  // A member that copied another member's key could present that member's boxes or votes as its own.
  const keysDiffer =
    distinct(members.map((member) => member.kem_key)) && distinct(members.map((member) => member.vote_key));
  rejectUnless('epoch.distinct_keys', keysDiffer, 'two members have the same key');
  const ids = members.map(({ id }) => id);
  for (const id of ids) {
    rejectUnless('epoch.committee', committee.candidates.includes(id), `${id} is not a committee candidate`);
    under('epoch.committee', () => certificateOf(view, id, 'committee', atMs));
  }
  const together = serveTogether(view, ids).length === ids.length;
  const { max_per_organisation: most } = committee;
  rejectUnless('epoch.organisations', together, `more than ${most} members belong to one organisation`);
  const suite = sealingSuite(epoch.sealing_suite);
  // Reject unusable KEM keys, which would prevent every router from contributing in this epoch.
  for (const { kem_key } of members) suite.recipient(kem_key);
}

/**
 * Verifies that all m members signed the same epoch body and that the policy allows it.
 * @param atMs The time at which certificates must be valid, which is the round time of the announcement that names the
 * epoch.
 */
export function verifyEpoch(view: FleetView, certificate: EpochCertificate, atMs: number): VerifiedEpoch {
  const epoch = epochMessage.decode(certificate.body);
  checkEpochTerms(view, epoch, atMs);
  const at = { epoch: epoch.epoch };
  ensure('epoch.lifetime', atMs <= epoch.not_after_ms, 'wrong_epoch', `epoch ${epoch.epoch} has expired`, at);
  const { length } = epoch.members;
  const problem =
    `epoch ${epoch.epoch}: expected signatures from all ${length} members, ` + `got ${certificate.signatures.length}`;
  ensure('epoch.signed_by_all', certificate.signatures.length === length, 'bad_signature', problem, at);
  const derived = deriveEpoch(certificate);
  checkSignatures(view, derived);
  return derived;
}

/**
 * Caches the epoch certificates whose signatures have been verified, keyed by hash and signatures. The result depends
 * only on the view's keys and not on time. An epoch spans many rounds, and verifying its m signatures would cost more
 * than the rest of a router's work in a round.
 */
const verified = new WeakMap<FleetView, Set<string>>();

function checkSignatures(view: FleetView, { certificate, body: epoch, hash }: VerifiedEpoch): void {
  const { body, signatures } = certificate;
  const name = [hash, ...signatures].map(hex).join();
  const known = verified.get(view) ?? new Set<string>();
  if (known.has(name)) return;
  epoch.members.forEach(({ id: party }, index) => {
    const key = view.certificates.get(party)?.public_key;
    const signature = signatures.at(index);
    const isSigned = key && signature && isSignedBy(epochMessage, view.fleet, { body, signature }, key);
    const at = { party, epoch: epoch.epoch };
    ensure('epoch.signed_by_all', !!isSigned, 'bad_signature', `epoch ${epoch.epoch} is not signed by ${party}`, at);
  });
  verified.set(view, known.add(name));
}

/**
 * Derives the committee parameters from an epoch certificate without verifying it. Use only for a certificate that was
 * already verified.
 */
export function deriveEpoch(certificate: EpochCertificate): VerifiedEpoch {
  const epoch = epochMessage.decode(certificate.body);
  const size = epoch.members.length;
  return {
    body: epoch,
    hash: epochHash(certificate.body),
    certificate,
    size,
    threshold: epoch.threshold,
    quorum: quorum(size, epoch.threshold),
    usableThreshold: usableThreshold(size, epoch.threshold),
    pieces: pieces(size, epoch.threshold),
  };
}

/**
 * Filters parties, in order, to those that can sit on one committee under the per-organisation limit. Parties without a
 * certificate are dropped.
 */
export function serveTogether<Id extends string>(view: FleetView, parties: readonly Id[]): Id[] {
  const { max_per_organisation: most = Infinity } = view.policy.committee;
  const seats = new Map<string, number>();
  return parties.filter((party) => {
    const organisation = view.certificates.get(party as string as PartyId)?.organisation;
    if (organisation === undefined) return false;
    const taken = seats.get(organisation) ?? 0;
    if (taken >= most) return false;
    seats.set(organisation, taken + 1);
    return true;
  });
}
