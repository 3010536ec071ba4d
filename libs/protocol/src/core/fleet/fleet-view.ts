/** The policy and roster, as signed by the authority (docs/design/protocol.md, "Fleet documents"). */
import { identityPublicKey, verifyMessage } from '@secagg/crypto/internal/identity';
import { domainHash } from '@secagg/crypto/internal/transcript/hashing';
import {
  type Bytes,
  type Certificate,
  type ClusterHash,
  type ClusterPolicy,
  type FleetPolicy,
  type PartyId,
  type Roster,
  SecaggError,
  type Signed,
} from '@secagg/schema';
import { checkBytes } from '@secagg/schema/internal/bytes';
import {
  certificateMessage,
  type HandOver,
  type HandOverBody,
  handOverMessage,
  policyMessage,
  type Role,
  rosterMessage,
} from '@secagg/schema/internal/messages/fleet';
import { unlessRefused } from '@secagg/schema/internal/problems';
import { LRUCache } from 'lru-cache';
import { ensure } from '../checks/check';
import { hex, type Identity, openDocument, sameBytes } from '../wire/documents';
import { findPosition } from '../collections';

export interface FleetDocuments {
  policy: Signed;
  roster: Signed;
}

export interface FleetView {
  readonly fleet: string;
  /** The current authority key: either the key that this party was configured with, or a successor. */
  readonly authorityKey: Bytes;
  readonly policy: FleetPolicy;
  readonly roster: Roster;
  readonly documents: FleetDocuments;
  /** The roster's verified certificates, indexed by party id. */
  readonly certificates: ReadonlyMap<PartyId, Certificate>;
  /** The same certificates in their signed form. */
  readonly signedCertificates: ReadonlyMap<PartyId, Signed>;
  readonly revoked: ReadonlySet<number>;
  /**
   * When this party accepted the documents, by its own clock. Absent for its first documents and in data stored by
   * earlier releases.
   */
  readonly takenAtMs?: number;
  /** The preceding view, for rounds that were announced under it. Only the last few views are retained. */
  readonly previous?: FleetView;
}

/**
 * Verifies the policy, the roster and every certificate in the roster, and checks that they all belong to the same
 * fleet. Expiry is checked later, against the time of each round.
 * @param trustedKey The current authority key, or an earlier key that the roster's hand-overs link to it.
 * @throws SecaggError `bad_signature`, `bad_certificate` or a decoding error.
 */
export function verifyFleet(trustedKey: Bytes, documents: FleetDocuments): FleetView {
  checkBytes('trustedKey', trustedKey);
  const { policy, roster } = documents;
  const parts = [trustedKey, policy.body, policy.signature, roster.body, roster.signature];
  const name = hex(domainHash('fleet-view', ...parts));
  const known = verified.peek(name);
  if (known) return known;
  // Copy the inputs, because they may be slices of a large transcript or may be modified later.
  const view = verifyUncached(new Uint8Array(trustedKey), { policy: copySigned(policy), roster: copySigned(roster) });
  verified.set(name, view);
  return view;
}

const KNOWN_VIEWS = 3;
/** Caches verified views, because journals, updates and transcripts repeat the same documents for many rounds. */
const verified = new LRUCache<string, FleetView>({ max: KNOWN_VIEWS });

const copySigned = ({ body, signature }: Signed): Signed => ({
  body: new Uint8Array(body),
  signature: new Uint8Array(signature),
});

function verifyUncached(trustedKey: Bytes, documents: FleetDocuments): FleetView {
  // The fleet name is part of the signing domain, so read it first. It is trusted only once the signature verifies.
  const fleet = policyMessage.decode(documents.policy.body).fleet;
  const authorityKey = authorityOf(trustedKey, fleet, documents.roster);
  const policy = openDocument(policyMessage, fleet, documents.policy, authorityKey, 'the fleet authority');
  const roster = openDocument(rosterMessage, fleet, documents.roster, authorityKey, 'the fleet authority');
  if (roster.fleet !== fleet)
    throw new SecaggError('bad_certificate', 'the policy and the roster belong to different fleets');
  const { size, threshold, candidates } = policy.committee;
  if (size < 2 * threshold - 1) throw new SecaggError('policy', 'a committee needs at least 2t-1 members');
  if (candidates.length < size)
    throw new SecaggError('policy', 'the policy names fewer candidates than the committee has seats');

  const certificates = new Map<PartyId, Certificate>();
  const signedCertificates = new Map<PartyId, Signed>();
  const opened = createCertificateLookup(fleet, authorityKey);
  for (const signed of roster.certificates) {
    const certificate =
      opened(signed) ?? openDocument(certificateMessage, fleet, signed, authorityKey, 'the fleet authority');
    const { id: party } = certificate;
    if (certificate.fleet !== fleet || certificates.has(party))
      throw new SecaggError(
        'bad_certificate',
        'the roster has a certificate for a different fleet, or two certificates for one party',
        { party },
      );
    certificates.set(party, certificate);
    signedCertificates.set(party, signed);
  }
  return {
    fleet,
    authorityKey,
    policy,
    roster,
    documents,
    certificates,
    signedCertificates,
    revoked: new Set(roster.revoked_serials),
  };
}

/**
 * Returns a lookup for certificates that appear byte for byte in a previously verified roster from the same key.
 * Consecutive rosters differ in only a few of their thousands of certificates.
 */
function createCertificateLookup(fleet: string, authorityKey: Bytes): (signed: Signed) => Certificate | undefined {
  // The cache yields the latest view first.
  const before = [...verified.values()].find(
    (view) => view.fleet === fleet && sameBytes(view.authorityKey, authorityKey),
  );
  const known = new Map<string, PartyId>();
  for (const [id, { signature }] of before?.signedCertificates ?? []) known.set(hex(signature), id);
  return (signed) => {
    const id = known.get(hex(signed.signature));
    const same = id !== undefined && before?.signedCertificates.get(id);
    return same && sameBytes(same.body, signed.body) ? before?.certificates.get(id) : undefined;
  };
}

/**
 * Returns a party's certificate after checking that it grants the role and is valid at `atMs`. For a round, pass the
 * announced round time and never the local clock.
 * @throws SecaggError `unknown_party`, `revoked`, `expired` or `wrong_role`.
 */
export function certificateOf(view: FleetView, party: string, wanted: Role, atMs: number): Certificate {
  const certificate = view.certificates.get(party as PartyId);
  if (!certificate) throw new SecaggError('unknown_party', `${party} is not on the roster`, { party });
  if (view.revoked.has(certificate.serial))
    throw new SecaggError('revoked', `the certificate of ${party} was revoked`, { party });
  if (atMs < certificate.not_before_ms || atMs > certificate.not_after_ms) {
    throw new SecaggError('expired', `the certificate of ${party} is not valid at the time of the round`, { party });
  }
  if (!certificate.roles.includes(wanted))
    throw new SecaggError('wrong_role', `the certificate of ${party} lacks the ${wanted} role`, { party });
  return certificate;
}

/**
 * Returns whether the latest documents revoke the certificate that a party had when a round was announced, or any of
 * its later certificates.
 */
export function isRevokedSince(newest: FleetView, announcedUnder: FleetView, party: PartyId): boolean {
  const isRevoked = (view: FleetView): boolean => {
    const certificate = view.certificates.get(party);
    return certificate !== undefined && newest.revoked.has(certificate.serial);
  };
  let view: FleetView | undefined = newest;
  for (; view && view.roster.version > announcedUnder.roster.version; view = view.previous)
    if (isRevoked(view)) return true;
  return isRevoked(announcedUnder);
}

/** Returns all current and former authority keys that the roster records. */
export const authorityKeysOf = ({ authorityKey, fleet, roster }: FleetView): readonly Bytes[] =>
  roster.hand_overs ? authorityKeys(fleet, roster.hand_overs) : [authorityKey];

/** Throws `policy` if the policy or the roster has expired at `atMs`. */
export function checkFleetCurrent(view: FleetView, atMs: number): void {
  ensure('fleet.current', atMs <= view.policy.not_after_ms, 'policy', 'the fleet policy has expired');
  ensure('fleet.current', atMs <= view.roster.not_after_ms, 'policy', 'the roster has expired');
}

/** Returns whether the policy allows rounds and epochs with this protocol version. */
export const allowsVersion = ({ policy }: Pick<FleetView, 'policy'>, version: number): boolean =>
  (policy.protocol_versions ?? [1]).includes(version);

/**
 * Returns the policy for a cluster.
 * @throws SecaggError `policy` if the fleet policy does not include the cluster.
 */
export function clusterPolicy(view: FleetView, cluster: ClusterHash): ClusterPolicy {
  const found = view.policy.clusters.find((entry) => entry.cluster === cluster);
  if (!found) throw new SecaggError('policy', 'the fleet policy does not include this cluster');
  return found;
}

/**
 * Returns whether a router may take part in the cluster. A cluster that lists no members is open to every router on the
 * roster.
 */
export function isClusterMember({ members }: Pick<ClusterPolicy, 'members'>, router: string): boolean {
  // Use binary search, because this runs for every contribution and the sorted list may have thousands of members.
  return members.length === 0 || members[findPosition(members, router)] === router;
}

/** Returns the routers on the roster that are members of the cluster, excluding those with revoked certificates. */
export const listEligibleRouters = (view: FleetView, policy: Pick<ClusterPolicy, 'members'>): PartyId[] =>
  [...view.certificates.values()]
    .filter(
      ({ id, roles, serial }) => roles.includes('router') && !view.revoked.has(serial) && isClusterMember(policy, id),
    )
    .map(({ id }) => id);

/** Throws `policy` if the router is not a member of the cluster. */
export function checkClusterMember(policy: ClusterPolicy, router: PartyId): void {
  if (!isClusterMember(policy, router))
    throw new SecaggError('policy', `${router} is not a member of the cluster`, { party: router });
}

/**
 * Returns the secret key that matches the party's certificate in these documents. Messages about a round are signed
 * with the key from that round's documents, so rounds in progress survive a key rotation.
 */
export function ownKey({ certificates }: Pick<FleetView, 'certificates'>, identity: Identity): Bytes {
  const { id, secretKey, nextKey } = identity;
  const certified = nextKey && certificates.get(id)?.public_key;
  return certified && sameBytes(certified, identityPublicKey(nextKey)) ? nextKey : secretKey;
}

type CommitteeTerms = Pick<FleetPolicy['committee'], 'candidates' | 'threshold'>;

/**
 * Returns how many corrupt committee candidates may also be routers of the cluster. Up to t-1 candidates are assumed to
 * be corrupt, and they know the noise that they add. The count depends only on the policy: if a cluster lists no
 * members, any candidate may be one of its routers.
 */
export function corruptCandidates(
  { candidates, threshold }: CommitteeTerms,
  { members }: Pick<ClusterPolicy, 'members'>,
): number {
  const listed = new Set(members);
  const both = listed.size === 0 ? candidates : candidates.filter((candidate) => listed.has(candidate));
  return Math.min(threshold - 1, both.length);
}

/**
 * Returns the minimum number of colluders that a round with noise must assume in the cluster: the larger of the
 * policy's minimum and {@link corruptCandidates}.
 */
export const leastColluders = (
  committee: CommitteeTerms,
  cluster: Pick<ClusterPolicy, 'members' | 'min_assumed_colluders'>,
): number => Math.max(cluster.min_assumed_colluders, corruptCandidates(committee, cluster));

// An outgoing authority key signs a hand-over to its successor (docs/design/protocol.md, "Hand-over of the authority").
// Rosters carry all of the fleet's hand-overs, so a party configured with an earlier key can follow the chain to the
// current key.

/**
 * Decodes a hand-over.
 * @throws SecaggError `bad_signature` unless both keys signed it for this fleet.
 */
function openHandOver(fleet: string, { body, signature, next_signature }: HandOver): HandOverBody {
  const opened = handOverMessage.decode(body);
  const isSigned = (key: Bytes, by: Bytes) => verifyMessage(key, { type: handOverMessage.type, fleet }, by, body);
  const isBoth = isSigned(opened.previous, signature) && isSigned(opened.next, next_signature);
  ensure('fleet.authority', isBoth, 'bad_signature', 'a hand-over is not signed by both authority keys');
  ensure('fleet.authority', opened.fleet === fleet, 'bad_signature', 'a hand-over belongs to a different fleet');
  return opened;
}

/**
 * Returns the chain of authority keys, with the current key last. The result is empty if there has been no hand-over.
 * @throws SecaggError `bad_signature` if a hand-over is invalid, or `policy` if the hand-overs do not form a chain or
 * return to a former key.
 */
export function authorityKeys(fleet: string, handOvers: readonly HandOver[]): readonly Bytes[] {
  const opened = handOvers.map((link) => openHandOver(fleet, link));
  const keys = opened.length === 0 ? [] : [opened[0].previous, ...opened.map(({ next }) => next)];
  const isChain = opened.every(({ previous }, i) => sameBytes(previous, keys[i]));
  ensure('fleet.authority', isChain, 'policy', "the authority's hand-overs do not form a chain");
  const isOnce = new Set(keys.map(hex)).size === keys.length;
  ensure('fleet.authority', isOnce, 'policy', 'a hand-over returns to a former authority key');
  return keys;
}

/** Returns the hand-overs that a roster claims, without verifying anything. */
const readHandOvers = (roster: Signed): readonly HandOver[] =>
  // Ignore decoding errors here, so that an invalid signature is reported first.
  unlessRefused(() => rosterMessage.decode(roster.body))?.hand_overs ?? [];

/**
 * Finds a hand-over in the roster that conflicts with a known one by passing the same key to a different successor,
 * which proves that the key was misused. Returns the known hand-over and its rival, or undefined if there is no
 * conflict.
 */
export function rivalHandOvers(
  fleet: string,
  known: readonly HandOver[],
  roster: Signed,
): readonly [HandOver, HandOver] | undefined {
  // Avoid decoding if possible, because the roster is still unverified and may contain thousands of certificates.
  if (known.length === 0) return undefined;
  for (const rival of readHandOvers(roster)) {
    const held = known.find(({ body }) => {
      const [ours, theirs] = [body, rival.body].map((bytes) => handOverMessage.decode(bytes));
      return sameBytes(ours.previous, theirs.previous) && !sameBytes(ours.next, theirs.next);
    });
    if (held && unlessRefused(() => openHandOver(fleet, rival))) return [held, rival];
  }
  return undefined;
}

/**
 * Returns the key that must have signed a roster: `trusted` itself, or its latest successor through the roster's
 * hand-overs.
 * @throws SecaggError `bad_signature` if the hand-overs do not include `trusted`, or any error from {@link
 * authorityKeys}.
 */
export function authorityOf(trusted: Bytes, fleet: string, roster: Signed): Bytes {
  checkBytes('trusted', trusted);
  const keys = authorityKeys(fleet, readHandOvers(roster));
  if (keys.length === 0) return trusted;
  const isKnown = keys.some((key) => sameBytes(key, trusted));
  ensure(
    'fleet.authority',
    isKnown,
    'bad_signature',
    "the roster's hand-overs do not include the trusted authority key",
  );
  return keys[keys.length - 1];
}
