/** Builds the evidence that names senders of invalid inputs, and members that misreport them (docs/verified-inputs.md). */
import { holds, merkleTree } from '@secagg/crypto';
import { type Bytes, type Evidence, type PartyId, type Report, type Signed } from '@secagg/schema';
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

/** Returns the routers that a member disputes. {@link evidenceOfDisputes} needs their contributions. */
export const disputedRouters = ({ reports, headers }: RoundState): PartyId[] => [
  ...new Set(
    [...reports.values()]
      .flatMap(({ report }) => report.disputes ?? [])
      .map(({ index }) => headers[index].header.router),
  ),
];

/**
 * Settles the disputes in the reports received so far. A justified dispute convicts the router, and every member that
 * confirmed a false share. An unjustified dispute convicts its author. Returns one item for each convicted party and
 * kind.
 */
export function evidenceOfDisputes(state: RoundState, stored: StoredContributions): Bytes[] {
  const { verified: round, headers } = state;
  const proofs = round.proofs();
  const reports = [...state.reports.values()];
  if (!proofs || reports.every(({ report }) => !report.disputes)) return [];
  const tree = merkleTree(headers.map(({ hash }) => hash));
  const [routers, members] = [new Map<PartyId, Bytes>(), new Map<number, Bytes>()];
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
    for (const { index, seeds: revealed } of author.report.disputes ?? []) {
      const { header, signed } = headers[index];
      // Skip reports that were received after the caller loaded the contributions.
      if (!header.proof || !stored.has(header.router)) continue;
      const { commitments, ciphertext } = storedParts(stored, header.router);
      const seeds = readSeeds(round, author.report.member, header.router, revealed.slice(), commitments) ?? new Map();
      const falseShares = proofs.findFalseShares(
        proofContext(round, header),
        { ciphertext, proof: header.proof },
        seeds,
      );
      if (falseShares.length === 0) accuseMember(author, index, { commitments });
      for (const piece of falseShares) {
        const input = { ciphertext, commitments, opening: { piece, seed: seeds.get(piece) as Bytes } };
        if (!routers.has(header.router))
          routers.set(header.router, accuse(round, 'invalid-input', header.router, [signed], input));
        for (const other of reports)
          if (bitOf(other.report.usable, index) && holds(other.report.member, piece)) accuseMember(other, index, input);
      }
    }
  return [...routers.values(), ...members.values()];
}
