/** Encodes and verifies evidence, which proves to any party that another party misbehaved. */
import { verifyMessage } from '@secagg/crypto';
import { holds } from '@secagg/crypto/internal/replication/committee';
import {
  type Bytes,
  type Certificate,
  type Epoch,
  type EpochCertificate,
  type EvidenceKind,
  type Message,
  type PartyId,
  type ProblemCode,
  SecaggError,
  type Signed,
} from '@secagg/schema';
import { checkByteList, checkBytes, isBytes } from '@secagg/schema/internal/bytes';
import { epochMessage, seatMessage } from '@secagg/schema/internal/messages/epoch';
import { type Evidence, evidenceMessage } from '@secagg/schema/internal/messages/evidence';
import { certificateMessage, handOverMessage, type Role } from '@secagg/schema/internal/messages/fleet';
import {
  answerMessage,
  headerMessage,
  proposalMessage,
  receiptMessage,
  reportMessage,
  roundConfigMessage,
  voteBodyMessage,
} from '@secagg/schema/internal/messages/round';
import { type CheckName } from '../../core/checks/names';
import { epochHash } from '../../core/epoch/verified-epoch';
import { type FleetView } from '../../core/fleet/fleet-view';
import { hex, isSignedBy, openDocument, sameBytes } from '../../core/wire/documents';
import { verifyInvalidInput, verifyWrongCheck } from './input-evidence';

/** The misbehaviour that a piece of verified evidence proves. */
export interface Misbehaviour extends StatementScope {
  readonly kind: EvidenceKind;
  readonly party: string;
  /** Serial number of the accused party's certificate, or 0 for the authority, which has no certificate. */
  readonly serial: number;
  /** The Ed25519 public key that identifies the accused party. */
  readonly publicKey: Bytes;
}

const rejectEvidence = (what: string): never => {
  throw new SecaggError('invalid', `invalid evidence: ${what}`);
};

/**
 * Verifies encoded evidence and returns the misbehaviour that it proves.
 * @param authority The fleet authority's Ed25519 public key, or all of its current and former keys.
 * @throws SecaggError `invalid` if the evidence proves nothing, `bad_signature`, `bad_certificate`, or a decoding
 * error.
 */
export function verifyEvidence(authority: Bytes | readonly Bytes[], bytes: Bytes): Misbehaviour {
  const authorityKeys = isBytes(authority) ? [authority] : authority;
  checkByteList('authority', authorityKeys);
  const evidence = evidenceMessage.decode(bytes);
  const { key, role } = statementKinds[evidence.kind];
  if (evidence.input && !isAboutInput(evidence.kind)) rejectEvidence('this kind of evidence must not include an input');
  if (!role) return verifyAuthorityEvidence(authorityKeys, evidence);
  const certificates = openCertificates(authorityKeys, evidence);
  const accused = certificates[0];
  if (accused?.id !== evidence.party) rejectEvidence('the first certificate does not belong to the accused party');
  if (!certificates.every(({ roles }) => roles.includes(role)))
    rejectEvidence(`a signer's certificate lacks the ${role} role`);
  if (key === 'identity' && evidence.epoch_certificate && !isAboutInput(evidence.kind))
    rejectEvidence('this kind of evidence must not include an epoch certificate');
  const occasion =
    evidence.kind === 'wrong-answer'
      ? verifyWrongAnswer(evidence, certificates)
      : certificates.length === 1
        ? verifyOwnStatements(evidence, accused)
        : rejectEvidence(`expected exactly 1 certificate, got ${certificates.length}`);
  const { kind, party } = evidence;
  return { kind, party, serial: accused.serial, publicKey: accused.public_key, ...occasion };
}

const isAboutInput = (evidenceKind: EvidenceKind): boolean =>
  evidenceKind === 'invalid-input' || evidenceKind === 'wrong-check';

/** Verifies evidence that needs no signature other than the accused party's. */
function verifyOwnStatements(evidence: Evidence, accused: Certificate): StatementScope {
  if (evidence.kind === 'invalid-input') return verifyInvalidInput(evidence, accused.public_key);
  if (evidence.kind === 'wrong-check') return verifyWrongCheck(evidence, verifySeat(evidence, accused));
  const { key } = statementKinds[evidence.kind];
  return verifyTwoStatements(evidence, key === 'identity' ? accused.public_key : verifySeat(evidence, accused).voteKey);
}

/** Verifies evidence against the authority: the outgoing key must have signed both hand-overs. */
function verifyAuthorityEvidence(authorityKeys: readonly Bytes[], evidence: Evidence): Misbehaviour {
  const { kind, party, certificates, epoch_certificate, statements } = evidence;
  if (certificates.length > 0 || epoch_certificate)
    rejectEvidence('evidence against the authority must not include certificates');
  const { previous: publicKey } = handOverMessage.decode(statements[0].body);
  if (!authorityKeys.some((key) => sameBytes(key, publicKey)))
    throw new SecaggError('bad_signature', 'the evidence concerns a key that is not a known authority key');
  return { kind, party, serial: 0, publicKey, ...verifyTwoStatements(evidence, publicKey) };
}

function openCertificates(authorityKeys: readonly Bytes[], { fleet, certificates }: Evidence): Certificate[] {
  const opened = certificates.map((signed) => {
    if (!authorityKeys.some((key) => isSignedBy(certificateMessage, fleet, signed, key)))
      throw new SecaggError('bad_certificate', 'a certificate in the evidence is not signed by the authority');
    return certificateMessage.decode(signed.body);
  });
  if (opened.some((certificate) => certificate.fleet !== fleet))
    throw new SecaggError('bad_certificate', 'a certificate in the evidence belongs to a different fleet');
  if (new Set(opened.map(({ id }) => id)).size !== opened.length)
    rejectEvidence('two certificates belong to the same party');
  return opened;
}

function verifyTwoStatements({ statements, kind, party, fleet }: Evidence, publicKey: Bytes): StatementScope {
  const { message, open } = statementKinds[kind];
  if (statements.length !== 2) rejectEvidence(`expected exactly 2 statements, got ${statements.length}`);
  const [one, other] = statements.map((signed) => {
    openDocument(message, fleet, signed, publicKey, party);
    const opened = open(signed.body);
    if (opened.party !== undefined && opened.party !== party)
      rejectEvidence('a statement was made by a different party');
    return opened;
  });
  if (one.slot !== other.slot) rejectEvidence('the statements do not concern the same subject');
  if (sameBytes(statements[0].body, statements[1].body)) rejectEvidence('the statements are identical');
  return one.occasion;
}

/** Finds a party's seat in the epoch and verifies that the party accepted it by signing the epoch's key list. */
function verifySeat(
  { fleet, epoch_certificate }: Evidence,
  certificate: Certificate,
): { index: number; voteKey: Bytes; epoch: Epoch } {
  if (!epoch_certificate) return rejectEvidence('the epoch certificate is missing');
  const { body, signatures } = epoch_certificate;
  const epoch = epochMessage.decode(body);
  const index = epoch.members.findIndex(({ id }) => id === certificate.id);
  if (index < 0) rejectEvidence(`${certificate.id} has no seat in the epoch`);
  const accepted =
    index < signatures.length &&
    verifyMessage(certificate.public_key, { type: epochMessage.type, fleet }, signatures[index], body);
  if (!accepted)
    throw new SecaggError('bad_signature', `the epoch is not signed by ${certificate.id}`, { party: certificate.id });
  return { index, voteKey: epoch.members[index].vote_key, epoch };
}

/**
 * Verifies that t other holders signed one hash for a piece of the same decision while the accused signed a different
 * hash. This convicts the accused because at most t-1 members are malicious.
 */
function verifyWrongAnswer(evidence: Evidence, certificates: readonly Certificate[]): StatementScope {
  const { statements, fleet, epoch_certificate } = evidence;
  if (statements.length !== certificates.length) rejectEvidence('expected exactly one statement per certificate');
  const answers = statements.map((signed, i) => {
    const seat = verifySeat(evidence, certificates[i]);
    const answer = openDocument(answerMessage, fleet, signed, seat.voteKey, certificates[i].id);
    const own =
      answer.member === seat.index &&
      epoch_certificate !== undefined &&
      sameBytes(answer.epoch_hash, epochHash(epoch_certificate.body));
    if (!own) rejectEvidence(`the answer from ${certificates[i].id} names a different member or epoch`);
    const hashes = new Map(answer.hashes.map(({ group, piece, hash }) => [`${group}:${piece}`, hash]));
    return { answer, hashes, threshold: seat.epoch.threshold };
  });
  const [{ answer: accused, threshold }, ...others] = answers;
  const same = others.every(
    ({ answer }) =>
      sameBytes(answer.decision_hash, accused.decision_hash) && sameBytes(answer.config_hash, accused.config_hash),
  );
  if (!same) rejectEvidence('the answers refer to different decisions');
  if (others.length < threshold)
    rejectEvidence(`expected answers from ${threshold} other members, got ${others.length}`);
  const contradicted = accused.hashes.some(({ group, piece, hash }) => {
    if (!holds(accused.member, piece)) return false;
    const theirs = others.map(({ answer, hashes }) =>
      holds(answer.member, piece) ? hashes.get(`${group}:${piece}`) : undefined,
    );
    const [first] = theirs;
    return (
      first !== undefined &&
      !sameBytes(first, hash) &&
      theirs.every((theirHash) => theirHash !== undefined && sameBytes(theirHash, first))
    );
  });
  if (!contradicted)
    rejectEvidence("none of the accused member's hashes differs from a hash on which all the other members agree");
  return { cluster: accused.cluster, round: accused.round };
}

/** The signed statements and supporting documents that {@link verifyEvidence} needs. */
export interface EvidenceParts extends Omit<Accusation, 'statements'> {
  readonly fleet: string;
  readonly certificates: readonly Signed[];
  readonly statements: readonly Signed[];
  readonly input?: Evidence['input'];
}

export const encodeEvidence = ({ kind, fleet, party, certificates, epoch, statements, input }: EvidenceParts): Bytes =>
  evidenceMessage.encode({
    v: 1,
    kind,
    fleet,
    party: party as Evidence['party'],
    certificates: [...certificates],
    ...(epoch ? { epoch_certificate: epoch } : {}),
    statements: statements.map(({ body, signature }) => ({ body, signature })),
    ...(input && { input }),
  });

/**
 * A rejection whose cause proves that a party misbehaved. The evidence is not part of `details`, because it is meant to
 * be stored locally and not returned to the rejected party.
 */
export class ProvenMisbehaviour extends SecaggError {
  constructor(
    code: ProblemCode,
    message: string,
    details: SecaggError['details'],
    readonly evidence: Bytes,
  ) {
    super(code, message, details);
    checkBytes('evidence', evidence);
  }
}

/** Returns a party's certificate as signed by the authority, or undefined if the party is not on the roster. */
export const signedCertificate = (view: Pick<FleetView, 'signedCertificates'>, party: string): Signed | undefined =>
  view.signedCertificates.get(party as PartyId);

export interface Accusation {
  readonly kind: EvidenceKind;
  readonly party: string;
  /** Two statements with different bodies, both signed by the accused party. */
  readonly statements: readonly [Signed, Signed];
  readonly epoch?: EpochCertificate;
}

/**
 * Encodes evidence that a party signed two conflicting statements. Returns undefined if the party's certificate is
 * unknown.
 */
export function evidenceOfTwo(view: FleetView, { kind, party, statements, epoch }: Accusation): Bytes | undefined {
  const certificate = signedCertificate(view, party);
  const { fleet } = view;
  return certificate && encodeEvidence({ kind, fleet, party, certificates: [certificate], statements, epoch });
}

/** Rejects a second, conflicting statement, and attaches evidence to the error if the party's certificate is known. */
export function refuseSecond(
  check: CheckName,
  view: FleetView,
  accusation: Accusation,
  code: ProblemCode,
  message: string,
  about: SecaggError['details'],
): never {
  const evidence = evidenceOfTwo(view, accusation);
  const details = { ...about, party: accusation.party, check };
  throw evidence ? new ProvenMisbehaviour(code, message, details, evidence) : new SecaggError(code, message, details);
}

// The rest of this file defines, for each kind of evidence, which key signs the statement and which fields two
// statements must share in order to conflict.

/** A role that can sign statements. */
type SignerRole = Extract<Role, 'router' | 'committee' | 'coordinator'>;

/** The round or epoch that a statement refers to. */
interface StatementScope {
  readonly cluster?: string;
  readonly round?: number;
  readonly epoch?: number;
}

interface DecodedStatement {
  /** The author of the statement, if the body names one. Otherwise the signing key identifies the author. */
  readonly party?: string;
  /** Two different statements conflict if they have the same slot. */
  readonly slot: string;
  readonly occasion: StatementScope;
}

interface StatementKind {
  readonly message: Message<unknown>;
  /**
   * The signing key: the certificate's key (`identity`), the key of the party's seat in the epoch (`vote`), or a
   * current or former authority key (`authority`).
   */
  readonly key: 'identity' | 'vote' | 'authority';
  /** The role that the signer must have. Absent for the authority. */
  readonly role?: SignerRole;
  /** Whether an honest party could sign two such statements after losing its disk. */
  readonly byAccident: boolean;
  readonly open: (body: Bytes) => DecodedStatement;
}

const kind = <T>(
  message: Message<T>,
  terms: Pick<StatementKind, 'key' | 'role' | 'byAccident'>,
  read: (body: T) => DecodedStatement,
): StatementKind => ({ message, ...terms, open: (body) => read(message.decode(body)) });

const seated = { key: 'identity', role: 'committee', byAccident: true } as const;
const voting = { key: 'vote', role: 'committee', byAccident: false } as const;
const contributing = { key: 'identity', role: 'router', byAccident: true } as const;
const coordinating = { key: 'identity', role: 'coordinator', byAccident: false } as const;

/** The party name used in evidence against the fleet authority, which has no certificate. */
export const AUTHORITY = 'authority';

const slot = (...parts: readonly (string | number | Bytes)[]): string =>
  JSON.stringify(parts.map((part) => (part instanceof Uint8Array ? hex(part) : part)));

/** Describes a statement that a party may sign once per round and per combination of `parts`. */
const inRound = (
  { cluster, round }: { cluster: string; round: number },
  ...parts: readonly (string | number | Bytes)[]
): DecodedStatement => ({ slot: slot(cluster, round, ...parts), occasion: { cluster, round } });

const answers = kind(answerMessage, voting, (body) => inRound(body, body.epoch_hash, body.decision_hash, body.member));

/**
 * Returns whether an honest party could produce this kind of evidence against itself by losing its stored state. Such
 * evidence is retained for the operator but is not grounds for exclusion.
 */
export const canBeAccidental = (evidenceKind: EvidenceKind): boolean => statementKinds[evidenceKind].byAccident;

const statementKinds: Record<EvidenceKind, StatementKind> = {
  'two-seats': kind(seatMessage, seated, (body) => ({
    party: body.member,
    slot: slot(body.epoch),
    occasion: { epoch: body.epoch },
  })),
  'two-epochs': kind(epochMessage, seated, (body) => ({ slot: slot(body.epoch), occasion: { epoch: body.epoch } })),
  'two-reports': kind(reportMessage, voting, (body) => inRound(body, body.epoch_hash, body.member)),
  'two-votes': kind(voteBodyMessage, voting, (body) => inRound(body, body.epoch_hash)),
  'two-answers': answers,
  'wrong-answer': answers,
  'two-contributions': kind(headerMessage, contributing, (body) => ({ party: body.router, ...inRound(body) })),
  'two-announcements': kind(roundConfigMessage, coordinating, (body) => ({
    party: body.coordinator,
    ...inRound(body),
  })),
  'two-proposals': kind(proposalMessage, coordinating, (body) => inRound(body, body.epoch_hash)),
  'two-receipts': kind(receiptMessage, coordinating, (body) => ({
    party: body.coordinator,
    ...inRound(body, body.config_hash, body.router),
  })),
  'invalid-input': kind(headerMessage, { ...contributing, byAccident: false }, (body) => inRound(body)),
  'wrong-check': kind(reportMessage, voting, (body) => inRound(body)),
  'two-hand-overs': kind(handOverMessage, { key: 'authority', byAccident: false }, (body) => ({
    party: AUTHORITY,
    slot: slot(body.previous),
    occasion: {},
  })),
};
