/** Fetches, verifies and describes evidence of misbehaviour. */
import { verifyReceiptEvidence } from '@secagg/protocol/internal/accountability/evidence/receipt-not-honoured';
import { type Misbehaviour, verifyEvidence } from '@secagg/protocol/internal/accountability/evidence/verify-evidence';
import { authorityKeysOf, verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { hex } from '@secagg/protocol/internal/core/wire/documents';
import { SecaggError } from '@secagg/schema';
import { decodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import { evidenceMessage } from '@secagg/schema/internal/messages/evidence';
import { clusterName } from '../fleet-directory/fleet-lookup';
import { CommandResult, UsageError } from '../base/output';
import { serviceUrl } from '../base/parse';
import { readProof, splitUrl } from './proof-source';
import { type Credentials, type ProofCredentials, withProofServer } from '../requests/clients';
import { type Target } from '../target/target';
import { type Verdict } from './verdict';
import { isUrl } from '../base/parameter-roles';

interface ProvedMisbehaviour extends Omit<Misbehaviour, 'publicKey'> {
  readonly against: string;
  readonly public_key: string;
}

interface ProvedReceipt extends Pick<
  ReturnType<typeof verifyReceiptEvidence>,
  'fleet' | 'cluster' | 'round' | 'router' | 'how'
> {
  readonly kind: 'receipt-not-honoured';
  readonly against: string;
  readonly decided_by: readonly string[];
}

export type ProvedEvidence = ProvedMisbehaviour | ProvedReceipt;

/** Describes each kind of misbehaviour that a party's own signatures can prove. */
const descriptions: Record<Misbehaviour['kind'], string> = {
  'two-seats': 'took two seats in one epoch',
  'two-epochs': 'signed two lists of keys for one epoch',
  'two-reports': 'reported twice in one round',
  'two-votes': 'voted twice in one round',
  'two-answers': 'sent two different answers to one decision',
  'wrong-answer': 'sent a wrong answer, which a threshold of other members contradict',
  'two-contributions': 'signed two contributions to one round',
  'two-announcements': 'announced two configurations of one round',
  'two-proposals': 'proposed twice in one round',
  'two-receipts': 'gave receipts for two contributions of one router',
  'invalid-input': 'sent a contribution with a false proof of validity',
  'wrong-check': 'confirmed a false proof of validity, or disputed a correct one',
  'two-hand-overs': 'was handed over to two different keys and is therefore compromised',
};

function describeMisbehaviour(
  target: Target,
  { kind, party, serial, cluster, round, epoch }: Omit<Misbehaviour, 'publicKey'>,
): string {
  if (kind === 'two-hand-overs') return `a key of the fleet's authority, which ${descriptions[kind]}: ${kind}`;
  const where =
    cluster === undefined ? `epoch ${epoch}` : `round ${round} of cluster ${clusterName(cluster, target.fleet)}`;
  return `${party} (certificate ${serial}) ${descriptions[kind]}: ${kind}, ${where}`;
}

/** Verifies evidence of misbehaviour, and throws if it is invalid. */
function misbehaviourVerdict(target: Target, authorityKey: Uint8Array, bytes: Uint8Array): Verdict<ProvedEvidence> {
  const { publicKey, ...proven } = verifyEvidence(authorityKey, bytes);
  return {
    text: `PROVED against ${describeMisbehaviour(target, proven)}`,
    json: { ...proven, against: proven.party, public_key: hex(publicKey) },
  };
}

/** Verifies evidence that a coordinator did not honour a receipt, and throws if it is invalid. */
function receiptVerdict(target: Target, authorityKey: Uint8Array, bytes: Uint8Array): Verdict<ProvedEvidence> {
  const { fleet, cluster, round, router, coordinator, how, decidedBy } = verifyReceiptEvidence(authorityKey, bytes);
  const what =
    how === 'absent' ? 'the contribution is missing from the list' : 'a different contribution replaces it in the list';
  return {
    text: [
      `PROVED against ${coordinator}: it acknowledged a contribution of ${router} to round ${round} of cluster ${clusterName(cluster, target.fleet)} (fleet ${fleet}),`,
      `  but ${what} on which the committee decided the round (${decidedBy.join(', ')})`,
    ].join('\n'),
    json: {
      kind: 'receipt-not-honoured',
      against: coordinator,
      fleet,
      cluster,
      round,
      router,
      how,
      decided_by: decidedBy,
    },
  };
}

export const listEvidence = (
  target: Target,
  url: string | undefined,
  credentials: Credentials,
  authorityKey: Uint8Array,
): Promise<CommandResult> =>
  target.withCoordinator(url, credentials, async (client) => {
    const evidence: (Omit<Misbehaviour, 'publicKey'> & { id: string; at: string; excluded: boolean })[] = [];
    const listed = await client.evidenceList();
    // A former authority key is trusted only for evidence against itself.
    const accusesAuthority = ({ kind }: (typeof listed)[number]) => kind === 'two-hand-overs';
    const former = listed.some(accusesAuthority)
      ? authorityKeysOf(verifyFleet(authorityKey, await client.fleet()))
      : [];
    for (const entry of listed) {
      const { id, at, excluded } = entry;
      const keys = accusesAuthority(entry) ? former : authorityKey;
      const { publicKey: _publicKey, ...proven } = verifyEvidence(keys, await client.evidence(id));
      evidence.push({ id, at, excluded, ...proven });
    }
    const lines = evidence.map(
      (entry) =>
        `${entry.id}  ${entry.at}  ${describeMisbehaviour(target, entry)}${entry.excluded ? '  (excluded)' : ''}`,
    );
    return new CommandResult({ evidence }, lines.join('\n'));
  });

function decodeEvidence(bytes: Uint8Array): unknown {
  try {
    return decodeCanonical(bytes);
  } catch (error) {
    if (!(error instanceof SecaggError)) throw error;
    const message = `the input is not evidence (${error.message}); pass a URL that ends in /v1/evidence/ID, or a file saved from one`;
    throw new SecaggError(error.code, message, error.details);
  }
}

/** Selects the verifier for the evidence. Throws `invalid` if its kind is unknown. */
function selectVerifier(bytes: Uint8Array): typeof receiptVerdict {
  const value = decodeEvidence(bytes);
  const kind: unknown = typeof value === 'object' && value !== null && 'kind' in value ? value.kind : undefined;
  if (kind === 'receipt-not-honoured') return receiptVerdict;
  if (typeof kind === 'string' && Object.hasOwn(descriptions, kind)) return misbehaviourVerdict;
  const kinds = ['receipt-not-honoured', ...Object.keys(descriptions)];
  throw new SecaggError('invalid', `unknown kind of evidence; expected one of ${kinds.join(', ')}`);
}

/** Fetches the raw evidence. Coordinators and nodes serve it in the same way. */
async function fetchEvidence(where: string, credentials: ProofCredentials): Promise<Uint8Array> {
  const { url, match } = splitUrl(where, /\/v1\/evidence\/.+$/);
  if (!match) throw new UsageError('invalid evidence URL: expected .../v1/evidence/...');
  return withProofServer(url, credentials, (node) => node.evidenceAt(match[0]));
}

/** @param where a file or a URL; defaults to standard input */
export async function checkEvidence(
  target: Target,
  where?: string,
  authority?: string,
  token?: string,
): Promise<Verdict<ProvedEvidence>> {
  const key = target.readTrustedKey(authority);
  const isServed = where !== undefined && isUrl(where);
  const bytes = isServed
    ? await fetchEvidence(serviceUrl(where), target.getProofCredentials(token))
    : await readProof(evidenceMessage.maxBytes, where);
  return selectVerifier(bytes)(target, key, bytes);
}
