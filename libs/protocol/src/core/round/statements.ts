import { type Bytes, type MemberIndex, type Message, type PartyId, SecaggError, type Signed } from '@secagg/schema';
import { type QuarantineNotice, type Receipt } from '@secagg/schema/internal/messages/round';
import { ensure, openUnder, reject, under } from '../checks/check';
import { type CheckName } from '../checks/names';
import { certificateOf, type FleetView } from '../fleet/fleet-view';
import { sameBytes } from '../wire/documents';
import { type VerifiedRound } from './verified-round';

/** The fields that bind a statement to a round. */
interface Statement {
  readonly fleet: string;
  readonly cluster: string;
  readonly round: number;
  readonly epoch_hash: Bytes;
  readonly config_hash: Bytes;
}

/** A statement by a member. The author is in `member`, or in `from` for a message to another member. */
interface MemberStatement extends Statement {
  readonly member?: MemberIndex;
  readonly from?: MemberIndex;
}

/** Throws `wrong_config` unless a statement is bound to exactly this round. */
export function checkInRound(round: VerifiedRound, statement: Statement, party?: string): void {
  const { config } = round;
  if (
    statement.fleet !== config.fleet ||
    statement.cluster !== config.cluster ||
    statement.round !== config.round ||
    !sameBytes(statement.epoch_hash, config.epoch_hash) ||
    !sameBytes(statement.config_hash, round.configHash)
  ) {
    throw new SecaggError('wrong_config', 'the statement is for a different round', { party, ...round.at });
  }
}

/**
 * Verifies and decodes a statement about this round that a member signed with its vote key.
 * @throws SecaggError `no_seat`, `bad_signature` or `wrong_config`.
 */
export function openMemberStatement<T extends MemberStatement>(
  check: CheckName,
  message: Message<T>,
  round: VerifiedRound,
  signed: Signed,
): T {
  const seat = findSeat(round, message.decode(signed.body));
  if (!seat) reject(check, 'no_seat', `the ${message.type} is not from a member of the epoch`, round.at);
  const signer = { key: seat.vote_key, id: seat.id };
  const statement = openUnder(check, message, round.config.fleet, signed, signer);
  under(check, () => checkInRound(round, statement, seat.id));
  return statement;
}

/**
 * Like {@link openMemberStatement}, for statements made after a decision.
 * @throws SecaggError `no_decision` if the statement refers to a different decision.
 */
export function openOnDecision<T extends MemberStatement & { readonly decision_hash: Bytes }>(
  check: CheckName,
  message: Message<T>,
  round: VerifiedRound,
  decision: { readonly hash: Bytes },
  signed: Signed,
): T {
  const statement = openMemberStatement(check, message, round, signed);
  const party = findSeat(round, statement).id;
  const isSame = sameBytes(statement.decision_hash, decision.hash);
  ensure(check, isSame, 'no_decision', `the ${message.type} from ${party} refers to a different decision`, { party });
  return statement;
}

const findSeat = ({ epoch }: VerifiedRound, { member, from = member }: MemberStatement) =>
  epoch.body.members[from as number];

/** Returns the id and public key of the round's coordinator. Throws the same errors as {@link certificateOf}. */
export function getCoordinator({ view, config }: VerifiedRound): { readonly key: Bytes; readonly id: string } {
  const { coordinator: id, round_time_ms } = config;
  return { key: certificateOf(view, id, 'coordinator', round_time_ms).public_key, id };
}

/** Returns whether a receipt or quarantine notice is bound to exactly this round configuration and its coordinator. */
export const isToRouter = (
  statementToRouter: Receipt | QuarantineNotice,
  { config, configHash }: VerifiedRound,
): boolean =>
  statementToRouter.fleet === config.fleet &&
  statementToRouter.cluster === config.cluster &&
  statementToRouter.round === config.round &&
  statementToRouter.coordinator === config.coordinator &&
  sameBytes(statementToRouter.config_hash, configHash);

/**
 * Returns a router's public key from the certificate that is valid at the round time. Throws the same errors as {@link
 * certificateOf}.
 */
export const getRouterKey = (view: FleetView, router: PartyId, roundTimeMs: number): Bytes =>
  under('header.certificate', () => certificateOf(view, router, 'router', roundTimeMs).public_key);
