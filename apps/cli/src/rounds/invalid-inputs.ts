/** Names the routers that are missing from a round with signed pairs, and are proven to have sent an invalid input. */
import { type CoordinatorClient } from '@secagg/client';
import { type AuditedRound } from '@secagg/protocol';
import { verifyEvidence } from '@secagg/protocol/internal/accountability/evidence/verify-evidence';
import { clusterPolicy, isClusterMember } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { sameBytes } from '@secagg/protocol/internal/core/wire/documents';
import { type PartyId, SecaggError } from '@secagg/schema';

export type EvidenceClient = Pick<CoordinatorClient, 'evidence' | 'evidenceList'>;

export interface InvalidInput {
  readonly router: string;
  /** The id of the evidence. A coordinator stores only the first invalid input of each key. */
  readonly evidence: string;
}

/** A transcript omits rejected contributions, so this fetches the coordinator's evidence and verifies it. */
export async function fetchInvalidInputs(
  client: EvidenceClient,
  audited: AuditedRound,
  warn: (text: string) => void,
): Promise<InvalidInput[]> {
  const { view, config } = audited.round;
  if (!clusterPolicy(view, config.cluster).layout?.pairs?.proofs) return [];
  const skip = (error: unknown): [] => {
    if (!(error instanceof SecaggError)) throw error;
    warn(`cannot check the evidence of invalid inputs: ${error.message}`);
    return [];
  };
  const found: InvalidInput[] = [];
  for (const { id, kind, party } of await client.evidenceList().catch(skip))
    if (kind === 'invalid-input' && isMissing(audited, party as PartyId))
      found.push(...(await verifyEntry(client, audited, id).catch(skip)));
  return found.sort((a, b) => a.router.localeCompare(b.router, 'en'));
}

function isMissing(audited: AuditedRound, router: PartyId): boolean {
  const { view, config } = audited.round;
  const certificate = view.certificates.get(router);
  if (!certificate || view.revoked.has(certificate.serial)) return false;
  if (!isClusterMember(clusterPolicy(view, config.cluster), router)) return false;
  return (
    audited.kind === 'aborted' ||
    !audited.set.groups.some(({ members }) => members.some(({ header }) => header.router === router))
  );
}

/** Returns nothing if the evidence concerns another key, or a later round. */
async function verifyEntry(client: EvidenceClient, audited: AuditedRound, id: string): Promise<InvalidInput[]> {
  const { view, config } = audited.round;
  const { kind, party, publicKey, cluster, round = 0 } = verifyEvidence(view.authorityKey, await client.evidence(id));
  const router = party as PartyId;
  const currentKey = view.certificates.get(router)?.public_key;
  if (kind !== 'invalid-input' || !currentKey || !sameBytes(currentKey, publicKey)) return [];
  const isLater = cluster === config.cluster && round > config.round;
  return !isLater && isMissing(audited, router) ? [{ router, evidence: id }] : [];
}

export const describeInvalidInput = ({ router }: InvalidInput): string =>
  `${router} is not counted, and has sent an invalid proof in this or another round; ` +
  `remove it with: secagg routers revoke ${router}`;
