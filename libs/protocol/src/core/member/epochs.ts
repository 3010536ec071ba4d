/**
 * A member's side of epochs: taking a seat, signing the member list and erasing secret keys (docs/design/protocol.md,
 * "Epochs").
 */
import { generateIdentityKey, sealingSuite, signMessage } from '@secagg/crypto';
import {
  type Bytes,
  type EpochCertificate,
  type EpochSignature,
  type RandomBytes,
  SecaggError,
  type Signed,
} from '@secagg/schema';
import { checkBytes } from '@secagg/schema/internal/bytes';
import { epochMessage, seatMessage } from '@secagg/schema/internal/messages/epoch';
import { type WorkItem } from '@secagg/schema/internal/messages/work';
import { ensure } from '../checks/check';
import { canReach, checkEpochTerms, type VerifiedEpoch, verifyEpoch } from '../epoch/verified-epoch';
import { type FleetView, ownKey } from '../fleet/fleet-view';
import { checkFresh } from '../fleet/freshness';
import { type Step } from '../role';
import { sameBytes, signDocument } from '../wire/documents';
import { type MemberContext, type MemberEvent, type MemberState } from './state';
import { ensureOnce } from './vote';

/**
 * How long an uncertified seat makes its member reject lower epoch numbers. The period is limited because seat requests
 * are unsigned.
 */
const UNCERTIFIED_SEAT_BLOCKS_MS = 600_000;

/** The maximum number of uncertified seats. The oldest is erased when the limit is reached. */
const MAX_UNCERTIFIED_SEATS = 16;

/** Returns the highest epoch that this member knows from certificates or from recently taken seats. */
function findHighestEpoch({ highestEpoch, seats }: MemberState, nowMs: number): number {
  let highest = highestEpoch;
  for (const [epoch, { madeAtMs = -Infinity }] of seats)
    if (Math.abs(nowMs - madeAtMs) < UNCERTIFIED_SEAT_BLOCKS_MS) highest = Math.max(highest, epoch);
  return highest;
}

/** Throws `policy` if an epoch number is too far above the highest certified epoch that this member has seen. */
export function checkEpochReach(state: MemberState, epoch: number): void {
  const problem = `epoch ${epoch} is too far above the highest known epoch (${state.highestEpoch})`;
  ensure('epoch.newer', canReach(state, epoch, state.highestEpoch), 'policy', problem, { epoch });
}

type SeatTerms = Extract<WorkItem, { kind: 'seat' }>;

/**
 * Generates fresh keys for an epoch and signs a seat. The event contains the secret keys, which must be stored durably
 * and outside any backup before the seat is sent. A repeated request for the same epoch returns the same seat. Requests
 * are unsigned, so the oldest uncertified seats are erased if too many accumulate.
 * @throws SecaggError `stale_documents`; `wrong_epoch` if the epoch is not above all known epochs; or `policy` if it is
 * too far above them or its terms violate the policy.
 */
export function takeSeat(
  state: MemberState,
  context: MemberContext,
  terms: SeatTerms,
  random: RandomBytes,
  nowMs: number,
): Step<MemberEvent, Signed> {
  const { epoch, not_after_ms: endMs } = terms;
  const at = { epoch };
  const held = state.seats.get(epoch);
  if (held) return { events: [], reply: held.seat };
  checkFresh(state, nowMs);
  const isNewer = epoch > findHighestEpoch(state, nowMs) && !state.usedEpochs.has(epoch);
  ensure('epoch.newer', isNewer, 'wrong_epoch', `epoch ${epoch} is not above all known epochs`, at);
  checkEpochReach(state, epoch);
  const { policy, roster } = state.view;
  const newest = terms.policy_version === policy.version && terms.roster_version === roster.version;
  ensure('fleet.newest', newest, 'policy', 'the epoch does not use the latest known policy and roster', at);
  const asPolicy = terms.threshold === policy.committee.threshold && terms.sealing_suite === policy.sealing_suites[0];
  ensure('epoch.committee', asPolicy, 'policy', "the epoch's threshold or sealing suite does not match the policy", at);
  const short = endMs <= nowMs + policy.committee.max_epoch_ms + policy.clock_tolerance_ms;
  ensure('epoch.lifetime', short, 'policy', 'the epoch lasts longer than the policy allows', at);
  const kem = sealingSuite(terms.sealing_suite).generateKeyPair(random);
  const vote = generateIdentityKey(random);
  const { kind: _kind, ...shared } = terms;
  const { fleet } = state.view;
  const { id: member } = context.identity;
  const body = { v: 1 as const, fleet, ...shared, member, kem_key: kem.publicKey, vote_key: vote.publicKey };
  const seat = signDocument(seatMessage, fleet, body, ownKey(state.view, context.identity));
  const secrets = { kemSecret: kem.secretKey, voteSecret: vote.secretKey };
  return {
    events: [...evictOldestSeats(state), { type: 'seat-made', epoch, seat, atMs: nowMs, secrets }],
    reply: seat,
  };
}

function evictOldestSeats({ highestEpoch, seats }: MemberState): MemberEvent[] {
  const uncertified = [...seats.keys()].filter((epoch) => epoch > highestEpoch);
  return uncertified
    .slice(0, Math.max(0, uncertified.length + 1 - MAX_UNCERTIFIED_SEATS))
    .map((epoch) => ({ type: 'epoch-erased', epoch }));
}

/**
 * Signs the proposed member list if it contains this member with exactly the keys of its seat. A member signs only one
 * list per epoch.
 */
export function signEpoch(
  state: MemberState,
  context: MemberContext,
  body: Bytes,
  nowMs: number,
): Step<MemberEvent, EpochSignature> {
  checkBytes('body', body);
  const epoch = epochMessage.decode(body);
  const { epoch: number } = epoch;
  const at = { epoch: number };
  const held = state.seats.get(number);
  if (!held?.secrets)
    throw new SecaggError('no_seat', `this member has no seat in epoch ${number}`, { ...at, check: 'seat.secrets' });
  const sameList = held.signedBody === undefined || sameBytes(held.signedBody, body);
  ensureOnce('epoch.one_list', sameList, `signed a different list for epoch ${number}`, at);
  if (!held.signedBody) checkFresh(state, nowMs);
  checkEpochTerms(state.view, epoch, nowMs);
  const seat = seatMessage.decode(held.seat.body);
  const own = epoch.members.find((member) => member.id === context.identity.id);
  const same =
    own &&
    sameBytes(own.kem_key, seat.kem_key) &&
    sameBytes(own.vote_key, seat.vote_key) &&
    epoch.policy_version === seat.policy_version &&
    epoch.roster_version === seat.roster_version &&
    epoch.not_after_ms === seat.not_after_ms &&
    epoch.sealing_suite === seat.sealing_suite;
  ensure('epoch.own_keys', same === true, 'no_seat', "the proposed epoch does not contain this member's seat", at);
  const { fleet } = state.view;
  const signature = signMessage(ownKey(state.view, context.identity), { type: epochMessage.type, fleet }, body);
  const events: MemberEvent[] = held.signedBody ? [] : [{ type: 'epoch-body-signed', epoch: number, body }];
  return { events, reply: { v: 1, fleet, epoch: number, member: context.identity.id, signature } };
}

/**
 * Verifies an epoch certificate and finds this member's index in it.
 * @throws SecaggError `no_seat` if the member is not in the epoch or has lost its secret keys.
 */
export function ownEpoch(
  state: MemberState,
  context: MemberContext,
  certificate: EpochCertificate,
  atMs: number,
  view: FleetView = state.view,
): { verified: VerifiedEpoch; index: number } {
  const verified = verifyEpoch(view, certificate, atMs);
  const { members, epoch } = verified.body;
  const index = members.findIndex((member) => member.id === context.identity.id);
  const seated = index >= 0 && state.seats.get(epoch)?.secrets !== undefined;
  if (!seated)
    throw new SecaggError('no_seat', `this member has no seat in epoch ${epoch}`, { epoch, check: 'seat.secrets' });
  return { verified, index };
}

/**
 * Returns events that erase the secret keys of expired or superseded epochs. Erasure waits for `graceMs`, so that the
 * last rounds of an epoch can finish.
 * @param replacedAtMs When the member first saw that each epoch had been superseded.
 */
export function epochsToErase(
  state: MemberState,
  replacedAtMs: ReadonlyMap<number, number>,
  graceMs: number,
  nowMs: number,
): MemberEvent[] {
  return [...state.seats].flatMap(([epoch, { seat }]): MemberEvent[] => {
    const { not_after_ms } = seatMessage.decode(seat.body);
    const replaced = replacedAtMs.get(epoch);
    const over = nowMs > not_after_ms + graceMs || (replaced !== undefined && nowMs > replaced + graceMs);
    return over ? [{ type: 'epoch-erased', epoch }] : [];
  });
}
