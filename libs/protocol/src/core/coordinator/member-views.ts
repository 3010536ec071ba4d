/**
 * Builds each member's view of the contributions of a closed round (docs/design/protocol.md, "Checking and reporting").
 * All members request their views right after the close, so each contribution is parsed once and shared between them.
 */
import {
  type Bytes,
  type Contribution,
  type MemberIndex,
  type MemberViews,
  type PartyId,
  SecaggError,
  type Signed,
} from '@secagg/schema';
import { encodeCanonical, Encoded, itemsIn } from '@secagg/schema/internal/codec/canonical-cbor';
import { closingMessage } from '@secagg/schema/internal/messages/round';
import { ownKey } from '../fleet/fleet-view';
import { roundBinding } from '../round/verified-round';
import { signDocument } from '../wire/documents';
import { type CoordinatorContext, type RoundState } from './state';

/**
 * Returns one member's view of all contributions of a closed round.
 * @param parts Returns the decoded parts of an accepted contribution. Cache them, because every member requests them.
 * @throws SecaggError `stale_round` if the round has not closed.
 */
export function memberViews(
  round: RoundState,
  member: MemberIndex,
  parts: (router: PartyId) => Pick<Contribution, 'commitments' | 'boxes'>,
): MemberViews {
  const about = buildViewsHeader(round, member);
  const views = round.headers.map(({ header, signed }) => {
    const { commitments, boxes } = parts(header.router);
    return { header: signed, commitments, box: boxes[member] };
  });
  return { ...about, views };
}

function buildViewsHeader({ verified, headersRoot }: RoundState, member: MemberIndex): Omit<MemberViews, 'views'> {
  const { cluster, round, epoch } = verified.config;
  if (!headersRoot) throw new SecaggError('stale_round', 'the round has not closed yet', { round });
  if (member >= verified.epoch.size) throw new SecaggError('no_seat', `epoch ${epoch} has no member ${member}`);
  return { cluster, round, member };
}

/**
 * An accepted contribution without its ciphertext, split into CBOR fragments that are ready to copy into a member's
 * view.
 */
export interface ShownContribution {
  /** One encoded box per member. */
  readonly boxes: readonly Bytes[];
  /** The encoded header and commitments, including their map keys. */
  readonly rest: Bytes;
}

/**
 * Splits an accepted contribution into fragments for member views.
 * @param bytes The contribution as it was accepted. The result does not retain this buffer.
 */
export function showContribution(bytes: Bytes): ShownContribution {
  const [, boxes, headerKey, header, , , commitmentsKey, commitments] = itemsIn(bytes);
  const own = encodeCanonical(new Encoded([boxes, headerKey, header, commitmentsKey, commitments]));
  return { boxes: itemsIn(own.subarray(0, boxes.length)), rest: own.subarray(boxes.length) };
}

/** The CBOR prefix of a three-entry map whose first key is `box`. */
const WITH_BOX = Uint8Array.of(0xa3, 0x63, ...Buffer.from('box'));
const ARRAY_TYPE = 0x80;

/** Encodes {@link memberViews} as a message, including the signed closing if one is given. Throws the same errors. */
export function encodeMemberViews(
  round: RoundState,
  member: MemberIndex,
  shown: (router: PartyId) => ShownContribution,
  closing?: Signed,
): Bytes {
  const about = buildViewsHeader(round, member);
  // The head of an array is its length, encoded like an integer but with another major type.
  const head = encodeCanonical(round.headers.length);
  head[0] |= ARRAY_TYPE;
  const parts = [head];
  for (const { header } of round.headers) {
    const { boxes, rest } = shown(header.router);
    parts.push(WITH_BOX, boxes[member], rest);
  }
  return encodeCanonical({ ...about, views: new Encoded(parts), closing });
}

/**
 * Signs the closing, which commits the coordinator to the contribution list of a closed round. Every call returns the
 * same bytes.
 * @throws SecaggError `stale_round` if the round has not closed.
 */
export function signClosing(
  { verified: round, headersRoot, headers }: RoundState,
  { identity }: CoordinatorContext,
): Signed {
  const { config } = round;
  if (!headersRoot) throw new SecaggError('stale_round', 'the round has not closed yet', { round: config.round });
  const closing = { ...roundBinding(round), headers_root: headersRoot, count: headers.length };
  return signDocument(closingMessage, config.fleet, closing, ownKey(round.view, identity));
}
