/** The coordinator's side of setting up epochs and evicting them from memory (docs/design/protocol.md, "Epochs"). */
import { sealingSuite } from '@secagg/crypto';
import { type Bytes, type EpochSignature, type PartyId, type Seat, SecaggError, type Signed } from '@secagg/schema';
import { epochMessage, seatMessage } from '@secagg/schema/internal/messages/epoch';
import { unlessRefused } from '@secagg/schema/internal/problems';
import { refuseSecond } from '../../accountability/evidence/verify-evidence';
import { ensure } from '../checks/check';
import { isCurrent, minCommitteeSize, serveTogether, type VerifiedEpoch } from '../epoch/verified-epoch';
import { certificateOf } from '../fleet/fleet-view';
import { checkFresh } from '../fleet/freshness';
import { type Step } from '../role';
import { isSignedBy, openDocument, sameBytes } from '../wire/documents';
import { isSkippedEpoch, newestEpoch, nextEpochNumber } from './numbering';
import { noChange } from './round-helpers';
import { countSetup } from './setup-limit';
import { checkStanding, isExcluded } from './standing';
import { type CoordinatorEvent, type CoordinatorState, epochOf, type EpochState, type EpochTerms } from './state';

/**
 * Starts a new epoch under the current policy and asks the candidates for seats. Candidates that took a seat but failed
 * to sign since the last complete epoch are skipped if enough others remain. Otherwise a single candidate could block
 * every epoch.
 * @throws SecaggError `stale_documents`, or `overloaded` if the rate limit for setups is exceeded.
 */
export function startEpoch(
  state: CoordinatorState,
  lifetimeMs: number,
  nowMs: number,
): Step<CoordinatorEvent, EpochTerms> {
  checkFresh(state, nowMs);
  const { policy, roster } = state.view;
  const terms: EpochTerms = {
    epoch: nextEpochNumber(state),
    policy_version: policy.version,
    roster_version: roster.version,
    threshold: policy.committee.threshold,
    sealing_suite: policy.sealing_suites[0],
    not_after_ms: nowMs + Math.min(lifetimeMs, policy.committee.max_epoch_ms),
    candidates: omitLastNonSigner(state, selectCandidates(state)),
  };
  return { events: [{ type: 'epoch-started', terms, busyUntilMs: countSetup(state, nowMs) }], reply: terms };
}

/**
 * Selects enough candidates to fill the committee, preferring those that failed to sign least often. A candidate that
 * was slow once therefore ranks above one that never signs.
 */
function selectCandidates(state: CoordinatorState): readonly PartyId[] {
  const { size, candidates } = state.view.policy.committee;
  const unexcluded = candidates.filter((candidate) => !isExcluded(state, candidate));
  const silences = countUnsignedSeats(state);
  for (const maxSilences of [...new Set(unexcluded.map((candidate) => silences.get(candidate) ?? 0))].sort(
    (a, b) => a - b,
  )) {
    const promising = unexcluded.filter((candidate) => (silences.get(candidate) ?? 0) <= maxSilences);
    if (serveTogether(state.view, promising).length >= size) return promising;
  }
  return candidates;
}

/**
 * Leaves a seat empty rather than offering it to a member that did not sign the previous attempt. The attempt after
 * this one asks that member again, so a member that was slow once can still replace another that has failed.
 */
function omitLastNonSigner(state: CoordinatorState, candidates: readonly PartyId[]): readonly PartyId[] {
  const { committee } = state.view.policy;
  const previous = state.epochs.get(newestEpoch(state));
  if (previous?.members.length !== committee.size || minCommitteeSize(committee) === committee.size) return candidates;
  const others = candidates.filter((id) => !previous.members.includes(id) || previous.signatures.has(id));
  return serveTogether(state.view, others).length >= minCommitteeSize(committee) ? others : candidates;
}

/** Counts how often each candidate took a seat but failed to sign since the last complete epoch. */
function countUnsignedSeats(state: CoordinatorState): Map<PartyId, number> {
  const activeEpoch = state.epoch?.body.epoch ?? 0;
  const counts = new Map<PartyId, number>();
  for (const [number, { members, signatures }] of state.epochs) {
    if (number <= activeEpoch) continue;
    for (const member of members) if (!signatures.has(member)) counts.set(member, (counts.get(member) ?? 0) + 1);
  }
  return counts;
}

/**
 * Accepts a seat signed by a candidate, and proposes the member list once enough seats are taken. Candidates from an
 * organisation that has reached its seat limit are passed over. Resending the same seat has no effect.
 * @throws SecaggError `duplicate` if the member already took a different seat.
 */
export function receiveSeat(state: CoordinatorState, signed: Signed, nowMs: number): Step<CoordinatorEvent> {
  const claimed = seatMessage.decode(signed.body);
  const epoch = epochOf(state, claimed.epoch);
  const { public_key } = certificateOf(state.view, claimed.member, 'committee', nowMs);
  const seat = openDocument(seatMessage, state.view.fleet, signed, public_key, claimed.member);
  const party = seat.member;
  checkStanding(state, party);
  if (!epoch.terms.candidates.includes(party))
    throw new SecaggError('no_seat', `${party} is not a committee candidate`, { party });
  checkTerms(epoch.terms, seat);
  sealingSuite(seat.sealing_suite).recipient(seat.kem_key);
  const copied = [...epoch.seats.values()].some(
    ({ seat: other }) =>
      other.member !== party && (sameBytes(other.kem_key, seat.kem_key) || sameBytes(other.vote_key, seat.vote_key)),
  );
  const at = { epoch: epoch.terms.epoch };
  ensure('epoch.distinct_keys', !copied, 'invalid', `${party} offered a key that another member already uses`, {
    party,
    ...at,
  });
  const held = epoch.seats.get(party);
  if (held) {
    if (sameBytes(held.signed.body, signed.body)) return noChange;
    const accusation = { kind: 'two-seats', party, statements: [held.signed, signed] } as const;
    const problem = `${party} has already taken a different seat in this epoch`;
    refuseSecond('epoch.one_list', state.view, accusation, 'duplicate', problem, at);
  }
  // The member list has already been proposed.
  if (epoch.body) return noChange;
  const events: CoordinatorEvent[] = [{ type: 'seat-taken', seat: signed }];
  const members = selectSeats(state, new Map([...epoch.seats, [party, { signed, seat }]]));
  if (members.length === state.view.policy.committee.size)
    events.push({ type: 'epoch-proposed', ...at, body: proposedBody(state.view.fleet, epoch.terms, members) });
  return { events, reply: undefined };
}

function selectSeats({ view }: CoordinatorState, seats: EpochState['seats']): Seat[] {
  const seated = new Set(serveTogether(view, [...seats.keys()]));
  return [...seats.values()].flatMap(({ seat }) => (seated.has(seat.member) ? [seat] : []));
}

/**
 * Proposes the member list of a setup without waiting for its last seat. Returns no event if a list has already been
 * proposed, or if the policy does not allow a committee of the members that have taken a seat.
 */
export function proposeWithEmptySeat(state: CoordinatorState, { terms, seats, body }: EpochState): CoordinatorEvent[] {
  const members = selectSeats(state, seats);
  if (body || members.length !== minCommitteeSize(state.view.policy.committee)) return [];
  return [{ type: 'epoch-proposed', epoch: terms.epoch, body: proposedBody(state.view.fleet, terms, members) }];
}

/** Returns the candidates that have a valid committee certificate and have not been excluded for misbehaviour. */
export const listEligibleCandidates = (state: CoordinatorState, nowMs: number): PartyId[] =>
  state.view.policy.committee.candidates.filter(
    (id) => unlessRefused(() => certificateOf(state.view, id, 'committee', nowMs)) && !isExcluded(state, id),
  );

function checkTerms(terms: EpochTerms, seat: Seat): void {
  const same =
    seat.policy_version === terms.policy_version &&
    seat.roster_version === terms.roster_version &&
    seat.threshold === terms.threshold &&
    seat.sealing_suite === terms.sealing_suite &&
    seat.not_after_ms === terms.not_after_ms;
  if (!same)
    throw new SecaggError('wrong_epoch', "the terms of the seat do not match the epoch's terms", {
      party: seat.member,
    });
}

function proposedBody(fleet: string, { candidates: _candidates, ...terms }: EpochTerms, seats: readonly Seat[]): Bytes {
  return epochMessage.encode({
    v: 1,
    fleet,
    ...terms,
    epoch: terms.epoch as Seat['epoch'],
    members: [...seats]
      .sort((a, b) => (a.member < b.member ? -1 : 1))
      .map(({ member, kem_key, vote_key }) => ({ id: member, kem_key, vote_key })),
  });
}

/** Accepts a member's signature on the proposed epoch. The epoch is complete once all members have signed. */
export function receiveEpochSignature(
  state: CoordinatorState,
  message: EpochSignature,
  nowMs: number,
): Step<CoordinatorEvent> {
  const epoch: EpochState = epochOf(state, message.epoch);
  const party = message.member;
  if (!epoch.body || !epoch.members.includes(party))
    throw new SecaggError('no_seat', `${party} has no seat in epoch ${message.epoch}`, { party });
  const { public_key } = certificateOf(state.view, party, 'committee', nowMs);
  const { epoch: number, signature } = message;
  const isSigned = isSignedBy(epochMessage, state.view.fleet, { body: epoch.body, signature }, public_key);
  const at = { party, epoch: number };
  ensure('epoch.signed_by_all', isSigned, 'bad_signature', `the epoch is not signed by ${party}`, at);
  if (epoch.signatures.has(party)) return noChange;
  return { events: [{ type: 'epoch-signed', epoch: number, member: party, signature }], reply: undefined };
}

/**
 * Returns the latest complete epoch if it is currently valid. Routers and members reject an epoch that has expired or
 * that was created while the clocks were ahead. An epoch from before a recovery does not count either, because its
 * members may have replaced it and erased its secrets.
 */
export function epochInForce(state: CoordinatorState, nowMs: number): VerifiedEpoch | undefined {
  const { epoch, view } = state;
  if (!epoch || isSkippedEpoch(state, epoch.body.epoch)) return undefined;
  return isCurrent(view, epoch.body, nowMs) ? epoch : undefined;
}

/** Returns the latest setup if it is incomplete and the coordinator has not abandoned it. */
export function findPendingSetup(state: CoordinatorState, nowMs: number): EpochState | undefined {
  const pending = state.epochs.get(newestEpoch(state));
  if (!pending || pending.verified || isSkippedEpoch(state, pending.terms.epoch)) return undefined;
  const { policy, roster } = state.view;
  // Members accept seats only under the latest documents.
  const isLatest = pending.terms.policy_version === policy.version && pending.terms.roster_version === roster.version;
  return isLatest && isCurrent(state.view, pending.terms, nowMs) ? pending : undefined;
}

/** The number of recent epochs to retain, complete or not, because they record which candidates failed to sign. */
const RETAINED_EPOCHS = 64;

/** The maximum number of epochs evicted in one step. */
const MAX_RELEASED_PER_STEP = 256;

/**
 * Evicts epochs that are not active, not used by a round in memory and not among the recent setup attempts. The reply
 * lists the evicted epoch numbers.
 */
export function releaseEpochs(state: CoordinatorState): Step<CoordinatorEvent, readonly number[]> {
  const activeEpoch = state.epoch?.body.epoch ?? 0;
  const needed = new Set([activeEpoch, ...[...state.rounds.values()].map(({ verified: round }) => round.config.epoch)]);
  const kept = newestEpoch(state) - RETAINED_EPOCHS;
  const released = [...state.epochs.keys()]
    .filter((number) => (number < activeEpoch || number <= kept) && !needed.has(number))
    .slice(0, MAX_RELEASED_PER_STEP);
  return { events: released.length > 0 ? [{ type: 'epochs-released', epochs: released }] : [], reply: released };
}
