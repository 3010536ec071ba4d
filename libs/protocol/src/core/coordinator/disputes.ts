/**
 * Builds the evidence that names senders of invalid inputs, and members that misreport them
 * (docs/design/verified-inputs.md).
 */
import { merkleTree } from '@secagg/crypto';
import { holds } from '@secagg/crypto/internal/replication/committee';
import { type Bytes, type Contribution, type PartyId, type Report, type Signed, type SubsetMask } from '@secagg/schema';
import { type Evidence } from '@secagg/schema/internal/messages/evidence';
import { encodeEvidence, ProvenMisbehaviour, signedCertificate } from '../../accountability/evidence/verify-evidence';
import { bitOf, type CheckedHeader } from '../round/decision';
import { type VerifiedRound } from '../round/verified-round';
import { hasValidProof, proofContext } from '../verified-inputs/contributions';
import { readSeeds } from '../wire/bindings';
import { getMemberId, type StoredContributions, storedParts } from './round-helpers';
import { type RoundState } from './state';

/** @param statements The statements before the announcement, starting with the accused party's. */
function accuse(
  { view, epoch, announcement }: VerifiedRound,
  kind: 'invalid-input' | 'wrong-check',
  party: string,
  statements: readonly Signed[],
  input: Evidence['input'],
): Bytes {
  // The round's own roster certifies every member and every router with a valid header.
  const certificates = [signedCertificate(view, party) as Signed];
  const parts = { kind, fleet: view.fleet, party, certificates, epoch: epoch.certificate, input };
  return encodeEvidence({ ...parts, statements: [...statements, announcement] });
}

/**
 * Verifies the proof of a contribution whose header and digests are valid.
 * @throws ProvenMisbehaviour `bad_proof`, with evidence against the router.
 */
export function checkInputProof(round: VerifiedRound, { header, signed }: CheckedHeader, ciphertext: Bytes): void {
  if (hasValidProof(round, header, ciphertext)) return;
  const party = header.router;
  throw new ProvenMisbehaviour(
    'bad_proof',
    `the contribution from ${party} fails its proof of validity`,
    { party, ...round.at, check: 'input.proof' },
    accuse(round, 'invalid-input', party, [signed], { ciphertext }),
  );
}

type Dispute = NonNullable<Report['disputes']>[number];
type Opening = { readonly piece: SubsetMask; readonly seed: Bytes };

/**
 * The false shares that each dispute has shown, with their seeds. Disputes are settled again after every report, and
 * recomputing their shares would block the coordinator for seconds.
 */
const falseSharesByDispute = new WeakMap<Dispute, readonly Opening[]>();

/** Returns a report's disputes, up to and including the first that is known to be unjustified. */
function listRelevantDisputes({ disputes = [] }: Report): readonly Dispute[] {
  const unjustified = disputes.findIndex((dispute) => falseSharesByDispute.get(dispute)?.length === 0);
  return unjustified < 0 ? disputes : disputes.slice(0, unjustified + 1);
}

/** Returns the routers that a member disputes. {@link evidenceOfDisputes} needs their contributions. */
export const disputedRouters = ({ reports, headers }: RoundState): PartyId[] => [
  ...new Set(
    [...reports.values()]
      .flatMap(({ report }) => listRelevantDisputes(report))
      .map(({ index }) => headers[index].header.router),
  ),
];

/** Returns the false shares that a member's dispute shows. If there are none, the dispute is unjustified. */
function findFalseShares(
  { verified: round, headers }: RoundState,
  { member }: Report,
  dispute: Dispute,
  { commitments, ciphertext }: Pick<Contribution, 'commitments' | 'ciphertext'>,
): readonly Opening[] {
  const known = falseSharesByDispute.get(dispute);
  if (known) return known;
  const { header } = headers[dispute.index];
  const proofs = round.proofs();
  const { proof } = header;
  const seeds = readSeeds(round, member, header.router, dispute.seeds.slice(), commitments);
  const openings =
    proofs && proof && seeds
      ? proofs
          .findFalseShares(proofContext(round, header), { ciphertext, proof }, seeds)
          .map((piece) => ({ piece, seed: seeds.get(piece) as Bytes }))
      : [];
  falseSharesByDispute.set(dispute, openings);
  return openings;
}

/**
 * Settles the disputes in the reports received so far. A justified dispute convicts the router, and every member that
 * confirmed a false share. An unjustified dispute convicts its author, whose remaining disputes are ignored so that a
 * malicious member cannot overload the coordinator. Returns one item for each convicted party and kind.
 */
export function evidenceOfDisputes(state: RoundState, stored: StoredContributions): Bytes[] {
  const { verified: round, headers } = state;
  const reports = [...state.reports.values()];
  if (reports.every(({ report }) => !report.disputes)) return [];
  const tree = merkleTree(headers.map(({ hash }) => hash));
  const routers = new Map<PartyId, Bytes>();
  const members = new Map<number, Bytes>();
  const accuseMember = (
    { signed, report }: { signed: Signed; report: Report },
    index: number,
    input: Evidence['input'],
  ) => {
    if (members.has(report.member)) return;
    const leaf = { index, path: tree.proof(index) };
    const party = getMemberId(state, report.member);
    members.set(
      report.member,
      accuse(round, 'wrong-check', party, [signed, headers[index].signed], { ...input, leaf }),
    );
  };
  for (const author of reports)
    for (const dispute of listRelevantDisputes(author.report)) {
      const { index } = dispute;
      const { header, signed } = headers[index];
      // Skip reports that were received after the caller loaded the contributions.
      if (!stored.has(header.router)) continue;
      const { commitments, ciphertext } = storedParts(stored, header.router);
      const openings = findFalseShares(state, author.report, dispute, { commitments, ciphertext });
      if (openings.length === 0) {
        accuseMember(author, index, { commitments });
        break;
      }
      for (const opening of openings) {
        const input = { ciphertext, commitments, opening };
        if (!routers.has(header.router))
          routers.set(header.router, accuse(round, 'invalid-input', header.router, [signed], input));
        for (const other of reports)
          if (bitOf(other.report.usable, index) && holds(other.report.member, opening.piece))
            accuseMember(other, index, input);
      }
    }
  return [...routers.values(), ...members.values()];
}
