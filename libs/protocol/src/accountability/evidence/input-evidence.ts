/**
 * Verifies evidence that a router sent an invalid input, or that a member misreported a proof
 * (docs/design/verified-inputs.md, "Evidence"). Neither kind relies on any party being honest, because the verifier
 * repeats the computation.
 */
import { verifyInclusion } from '@secagg/crypto';
import { holds } from '@secagg/crypto/internal/replication/committee';
import { matchesCommitment } from '@secagg/crypto/internal/replication/seeds';
import { type InputProofs, type ProvenCiphertext } from '@secagg/crypto/internal/verified-inputs/proof-system';
import { type Bytes, type ContributionHeader, type InputProof, SecaggError, type Signed } from '@secagg/schema';
import { type Evidence } from '@secagg/schema/internal/messages/evidence';
import { headerMessage, reportMessage } from '@secagg/schema/internal/messages/round';
import { deriveEpoch } from '../../core/epoch/verified-epoch';
import { bitOf, headerHash } from '../../core/round/decision';
import { type AnnouncedRound, readAnnouncement } from '../../core/round/verified-round';
import { checkProofDigests, proofContext } from '../../core/verified-inputs/contributions';
import { ciphertextDigest, commitmentContext, commitmentsDigest, readSeeds } from '../../core/wire/bindings';
import { openDocument, sameBytes } from '../../core/wire/documents';

function demand(condition: boolean, problem: string): asserts condition {
  if (!condition) throw new SecaggError('invalid', `invalid evidence: ${problem}`);
}

/** The contribution that evidence is about. */
interface Subject {
  readonly round: AnnouncedRound;
  readonly proofs: InputProofs;
  readonly header: ContributionHeader;
  readonly proof: InputProof;
  readonly input: NonNullable<Evidence['input']>;
}

/** The accused party signed the announcement's hash, so the announcement's own signature does not matter. */
function readSubject({ epoch_certificate, input }: Evidence, signed: Signed, announcement: Signed): Subject {
  demand(epoch_certificate !== undefined && input !== undefined, 'the epoch certificate or the input is missing');
  const round = readAnnouncement(deriveEpoch(epoch_certificate), announcement);
  const header = headerMessage.decode(signed.body);
  const isBound =
    sameBytes(header.config_hash, round.configHash) && sameBytes(round.config.epoch_hash, round.epoch.hash);
  demand(isBound, 'the header, the announcement and the epoch belong to different rounds');
  demand(round.config.privacy.unit === 'request' && round.config.layout.keys.length > 0, 'the round has no requests');
  const proofs = round.proofs();
  const { proof } = header;
  demand(proofs !== undefined && proof !== undefined, 'the contribution has no proof');
  demand(header.box_digests.length === round.epoch.size, 'the header does not have one box for each member');
  checkProofDigests(round.config, header);
  return { round, proofs, header, proof, input };
}

function readCiphertext({ header, proof, input: { ciphertext } }: Subject): ProvenCiphertext {
  const isSigned = ciphertext !== undefined && sameBytes(ciphertextDigest(ciphertext), header.ciphertext_digest);
  demand(isSigned, 'the ciphertext does not match the header');
  return { ciphertext, proof };
}

function readCommitments({ header, input: { commitments } }: Subject): Bytes {
  const isSigned = commitments !== undefined && sameBytes(commitmentsDigest(commitments), header.commitments_digest);
  demand(isSigned, 'the commitments do not match the header');
  return commitments;
}

/** Verifies that the proof fails. If a seed is given, verifies instead that the proof relies on a false share. */
function checkInvalid(subject: Subject): void {
  const { round, proofs, header, input } = subject;
  const context = proofContext(round, header);
  const proven = readCiphertext(subject);
  const verifies = proofs.verify(context, proven);
  if (!input.opening) return demand(!verifies, 'the proof is valid');
  demand(verifies, 'a seed is given although the proof already fails');
  const { piece, seed } = input.opening;
  const isCommitted = matchesCommitment(commitmentContext(round, header.router), readCommitments(subject), piece, seed);
  demand(isCommitted, 'the seed does not match its commitment');
  demand(proofs.findFalseShares(context, proven, new Map([[piece, seed]])).length > 0, 'the verifier share is correct');
}

const getScope = ({ round: { config } }: Subject) => ({ cluster: config.cluster, round: config.round });

/** Verifies `invalid-input` evidence against the router with this identity key, and returns its round. */
export function verifyInvalidInput(evidence: Evidence, publicKey: Bytes): { cluster: string; round: number } {
  const { statements, fleet, party } = evidence;
  demand(statements.length === 2, 'expected a header and an announcement');
  const { router } = openDocument(headerMessage, fleet, statements[0], publicKey, party);
  demand(router === party, 'the header names a different router');
  const subject = readSubject(evidence, statements[0], statements[1]);
  checkInvalid(subject);
  return getScope(subject);
}

/** Verifies `wrong-check` evidence against the member with this seat, and returns its round. */
export function verifyWrongCheck(
  evidence: Evidence,
  seat: { readonly index: number; readonly voteKey: Bytes },
): { cluster: string; round: number } {
  const { statements, fleet, party } = evidence;
  demand(statements.length === 3, 'expected a report, a header and an announcement');
  const report = openDocument(reportMessage, fleet, statements[0], seat.voteKey, party);
  const subject = readSubject(evidence, statements[1], statements[2]);
  const { round, proofs, header, proof } = subject;
  const { leaf, opening } = subject.input;
  const { member } = report;
  demand(
    member === seat.index && sameBytes(report.config_hash, round.configHash),
    'the report is for another seat or round',
  );
  const isListed =
    leaf !== undefined &&
    verifyInclusion(headerHash(statements[1]), leaf.index, report.count, leaf.path, report.headers_root);
  demand(isListed, 'the report does not cover the header');
  if (opening) {
    demand(bitOf(report.usable, leaf.index) && holds(member, opening.piece), 'the member did not confirm this share');
    checkInvalid(subject);
  } else {
    const dispute = report.disputes?.find(({ index }) => index === leaf.index);
    demand(dispute !== undefined, 'the report does not dispute the contribution');
    const seeds = readSeeds(round, member, header.router, dispute.seeds.slice(), readCommitments(subject));
    demand(
      !seeds || proofs.confirmsShares(proofContext(round, header), proof, member, seeds),
      'the dispute is justified',
    );
  }
  return getScope(subject);
}
