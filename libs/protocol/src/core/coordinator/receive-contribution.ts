/** Validates incoming contributions and issues receipts (docs/design/protocol.md, "Collecting"). */
import { type Bytes, type PartyId, SecaggError, type Signed } from '@secagg/schema';
import { checkBytes } from '@secagg/schema/internal/bytes';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import {
  contributionMessage,
  quarantineMessage,
  type QuarantineNotice,
  type Receipt,
  receiptMessage,
} from '@secagg/schema/internal/messages/round';
import { checkLength } from '@secagg/crypto/internal/check-length';
import { refuseSecond } from '../../accountability/evidence/verify-evidence';
import { ensure, reject } from '../checks/check';
import { type FleetView, isRevokedSince, ownKey } from '../fleet/fleet-view';
import { type Step } from '../role';
import { type CheckedHeader, checkHeader } from '../round/decision';
import { type VerifiedRound } from '../round/verified-round';
import { boxDigest, ciphertextDigest, commitmentsDigest } from '../wire/bindings';
import { sameBytes, signDocument } from '../wire/documents';
import { checkInputProof } from './disputes';
import { checkEncoding, ownCopy } from './round-helpers';
import { checkStanding, provenQuarantineEnd } from './standing';
import {
  type CheckedContribution,
  type CoordinatorContext,
  type CoordinatorEvent,
  type CoordinatorState,
  roundOf,
} from './state';

/**
 * Information about contributions that are not in the state yet, because they are stored outside the journal until the
 * round closes.
 */
export interface AcceptedElsewhere {
  /** The contribution already accepted from this router, if any. */
  readonly held?: CheckedHeader;
  /** The number of contributions accepted so far. */
  readonly count?: number;
}

/**
 * Accepts a contribution and returns its receipt, which may be sent once the event is durable. Resending the same
 * contribution returns the same receipt without a new event, even after the round closes.
 * @param contribution The result of {@link checkContribution} for these bytes, if it was already computed under the
 * same fleet view.
 * @throws SecaggError if the contribution is rejected. The state is unchanged.
 */
export function receiveContribution(
  state: CoordinatorState,
  context: CoordinatorContext,
  key: string,
  bytes: Bytes,
  contribution: CheckedContribution = checkContribution(state.view, roundOf(state, key).verified, bytes),
  elsewhere: AcceptedElsewhere = {},
): Step<CoordinatorEvent, Signed> {
  checkBytes('bytes', bytes);
  const round = roundOf(state, key);
  const { checked } = contribution;
  const { router } = checked.header;
  const held = round.accepted.get(router) ?? elsewhere.held;
  const { config, at } = round.verified;
  const receipt = (): Signed => {
    const body: Receipt = { ...toRouter(round.verified, router), header_hash: checked.hash };
    return signDocument(receiptMessage, config.fleet, body, ownKey(round.verified.view, context.identity));
  };
  if (held) {
    if (sameBytes(held.hash, checked.hash)) return { events: [], reply: receipt() };
    const accusation = { kind: 'two-contributions', party: router, statements: [held.signed, checked.signed] } as const;
    const problem = `a different contribution from ${router} was already accepted`;
    refuseSecond('headers.order', round.verified.view, accusation, 'duplicate', problem, at);
  }
  checkStanding(state, router);
  if (round.phase !== 'collecting')
    throw new SecaggError('stale_round', 'the round is closed', { party: router, ...at });
  if ((elsewhere.count ?? round.accepted.size) >= config.max_participants)
    throw new SecaggError('round_full', 'the round is full', { party: router, ...at });
  checkQuarantine(state, context, round.verified, router);
  return { events: [{ type: 'contribution-accepted', key, router, bytes, checked: contribution }], reply: receipt() };
}

/** Returns the fields shared by receipts and quarantine notices. */
const toRouter = ({ config, configHash }: VerifiedRound, router: PartyId) => ({
  v: 1 as const,
  fleet: config.fleet,
  cluster: config.cluster,
  round: config.round,
  config_hash: configHash,
  router,
  coordinator: config.coordinator,
});

/**
 * Rejects a router that is proven to have sent an invalid input. Contributions accepted earlier are unaffected.
 * @throws SecaggError `quarantined`, with the last round of the quarantine and a signed notice, because routers do not
 * act on an unsigned rejection.
 */
function checkQuarantine(
  state: CoordinatorState,
  { identity }: CoordinatorContext,
  round: VerifiedRound,
  router: PartyId,
): void {
  const { fleet, round: number } = round.config;
  const end = provenQuarantineEnd(state, round.config, router);
  const untilRound = end as QuarantineNotice['until_round'] | undefined;
  if (untilRound === undefined || number > untilRound) return;
  const notice: QuarantineNotice = { ...toRouter(round, router), until_round: untilRound };
  const signed = signedMessage.encode(signDocument(quarantineMessage, fleet, notice, ownKey(round.view, identity)));
  reject('standing.quarantine', 'quarantined', `${router} is in quarantine in this cluster until round ${untilRound}`, {
    party: router,
    ...round.at,
    untilRound,
    notice: Buffer.from(signed).toString('base64'),
  });
}

/**
 * Decodes a contribution and checks it under the documents that the round was announced under, as the committee and
 * auditors do. Does not modify any state.
 * @param newest The latest fleet view. Routers that it revokes are rejected immediately.
 * @throws SecaggError with the code of the first check that fails.
 */
export function checkContribution(newest: FleetView, round: VerifiedRound, bytes: Bytes): CheckedContribution {
  const contribution = contributionMessage.view(bytes);
  const checked = checkHeader(round.view, round, ownCopy(contribution.header));
  const { header } = checked;
  const at = { party: header.router, ...round.at };
  const isRevoked = isRevokedSince(newest, round.view, header.router);
  ensure('header.certificate', !isRevoked, 'revoked', `the certificate of ${header.router} was revoked`, at);
  // Adding an invalid ciphertext to the running sum would fail after it was stored, which would stop the coordinator.
  checkEncoding('ciphertext', at, () => round.cipher().check(contribution.ciphertext));
  checkLength('commitment list', contribution.commitments, 32 * round.epoch.pieces.length, 'malformed', at);
  if (contribution.boxes.length !== round.epoch.size)
    throw new SecaggError(
      'malformed',
      `expected one box per member (${round.epoch.size}), got ${contribution.boxes.length}`,
      at,
    );
  const digests =
    sameBytes(header.ciphertext_digest, ciphertextDigest(contribution.ciphertext)) &&
    sameBytes(header.commitments_digest, commitmentsDigest(contribution.commitments)) &&
    contribution.boxes.every((box, i) => sameBytes(header.box_digests[i], boxDigest(box)));
  ensure(
    'header.digests',
    digests,
    'wrong_digest',
    'the ciphertext, the commitments or a box does not match its digest in the signed header',
    at,
  );
  checkInputProof(round, checked, contribution.ciphertext);
  return { checked, contribution };
}
