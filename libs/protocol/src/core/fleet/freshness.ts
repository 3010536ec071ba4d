/**
 * Freshness statements name the current policy and roster, like the timestamp role in The Update Framework
 * (docs/design/protocol.md, "Freshness"). A coordinator that withholds newer documents cannot present a new statement,
 * and parties stop taking part once their statement is too old.
 *
 * Statements are ordered by time, so the authority and an online key need no shared counter. Parties reject statements
 * from the future, so that a stolen key cannot exhaust the timestamps.
 */
import { domainHash } from '@secagg/crypto/internal/transcript/hashing';
import {
  type Bytes,
  type Freshness,
  type FreshnessKey,
  type FreshnessProof,
  type PartyId,
  SecaggError,
  type Signed,
} from '@secagg/schema';
import { checkBytes } from '@secagg/schema/internal/bytes';
import { policyMessage, rosterMessage } from '@secagg/schema/internal/messages/fleet';
import {
  freshnessKeyMessage,
  freshnessMessage,
  freshnessProofMessage,
} from '@secagg/schema/internal/messages/freshness';
import { ensure } from '../checks/check';
import { openDocument, sameBytes, signDocument } from '../wire/documents';
import { type Authority } from './authority';
import { type FleetDocuments, type FleetView } from './fleet-view';

/** A freshness statement whose signatures have been verified. */
export interface VerifiedFreshness {
  readonly proof: FreshnessProof;
  readonly statement: Freshness;
  /** The delegated key that signed the statement. Absent if the authority signed it directly. */
  readonly key?: FreshnessKey;
}

/** Records an accepted freshness proof. The proof is verified before the event is created. */
export interface FreshnessTaken {
  readonly type: 'freshness-taken';
  readonly proof: Bytes;
}

/**
 * The freshness of a party's documents. `not_required` means that the policy requires no statement, so withheld
 * documents would go unnoticed.
 */
export type FreshnessState = 'not_required' | 'fresh' | 'grace' | 'stale' | 'missing' | 'outdated';

export interface FreshnessStatus {
  readonly state: FreshnessState;
  /** When the latest known statement was issued. */
  readonly issuedAtMs?: number;
  /** When the grace period begins. `stopsAtMs` is when it ends and the party stops taking part. */
  readonly freshUntilMs?: number;
  readonly stopsAtMs?: number;
}

export const documentHash = (name: string, body: Bytes): Bytes => {
  checkBytes('body', body);
  return domainHash('fleet-document', name, body);
};

/**
 * Verifies the signatures of a freshness proof using only the authority's public key.
 * @throws SecaggError `bad_signature`, `policy` or a decoding error.
 */
export function verifyFreshness(authorityKey: Bytes, fleet: string, proof: FreshnessProof): VerifiedFreshness {
  checkBytes('authorityKey', authorityKey);
  if (!proof.key)
    return { proof, statement: openDocument(freshnessMessage, fleet, proof.statement, authorityKey, 'the authority') };
  const key = openDocument(freshnessKeyMessage, fleet, proof.key, authorityKey, 'the fleet authority');
  const statement = openDocument(freshnessMessage, fleet, proof.statement, key.public_key, 'the freshness key');
  const { issued_at_ms: issued, not_after_ms: end } = statement;
  const within = issued >= key.not_before_ms && end <= key.not_after_ms && end - issued <= key.max_lifetime_ms;
  if (!within)
    throw new SecaggError(
      'policy',
      'the freshness statement exceeds the time limits that the authority set for its key',
    );
  return { proof, statement, key };
}

/** Decodes a stored freshness proof without verifying it again. */
export function storedFreshness(proof: Bytes): VerifiedFreshness {
  checkBytes('proof', proof);
  const decoded = freshnessProofMessage.decode(proof);
  return {
    proof: decoded,
    statement: freshnessMessage.decode(decoded.statement.body),
    ...(decoded.key ? { key: freshnessKeyMessage.decode(decoded.key.body) } : {}),
  };
}

export interface Knowing {
  readonly view: FleetView;
  readonly freshness?: VerifiedFreshness;
}

/** Returns the latest statement, or undefined if there is none or its signing key has been revoked. */
const getValidFreshness = ({ view, freshness }: Knowing): VerifiedFreshness | undefined =>
  freshness?.key && view.revoked.has(freshness.key.serial) ? undefined : freshness;

/**
 * Verifies a freshness proof and returns the event to persist, or no event if the proof is already known.
 * @throws SecaggError `policy` if the statement is older than the known one, is dated in the future or conflicts with
 * known documents; `expired`; or `revoked`.
 */
export function takeFreshness(known: Knowing, proof: FreshnessProof, nowMs: number): readonly FreshnessTaken[] {
  const { view } = known;
  const freshness = getValidFreshness(known);
  if (freshness && isSameProof(freshness.proof, proof)) return [];
  const next = verifyFreshness(view.authorityKey, view.fleet, proof);
  const { statement, key } = next;
  const reject = (what: string): never => {
    throw new SecaggError('policy', `the freshness statement ${what}`, { check: 'fleet.fresh' });
  };
  if (key && view.revoked.has(key.serial))
    throw new SecaggError('revoked', 'the key that signed the freshness statement was revoked');
  if (statement.issued_at_ms > nowMs + view.policy.clock_tolerance_ms) reject('is dated in the future');
  if (nowMs > statement.not_after_ms)
    throw new SecaggError('expired', 'the freshness statement has expired', { check: 'fleet.fresh' });
  if (freshness) {
    const before = freshness.statement;
    if (statement.issued_at_ms < before.issued_at_ms) reject('is older than the latest known statement');
    const isSame = sameBytes(proof.statement.body, freshness.proof.statement.body);
    if (statement.issued_at_ms === before.issued_at_ms && !isSame)
      reject('differs from a known statement with the same timestamp');
    for (const { name, version } of before.documents)
      if ((findVersion(statement, name) ?? 0) < version) reject(`names an older ${name} than the previous statement`);
  }
  for (const name of ['policy', 'roster'] as const) {
    const { version, hash } = statement.documents.find(
      (entry) => entry.name === name,
    ) as Freshness['documents'][number];
    if (version === view[name].version && !sameBytes(hash, documentHash(name, view.documents[name].body)))
      reject(`names a different ${name} with version ${version}`);
  }
  return [{ type: 'freshness-taken', proof: freshnessProofMessage.encode(proof) }];
}

export const isSameProof = (a: FreshnessProof, b: FreshnessProof): boolean =>
  sameBytes(freshnessProofMessage.encode(a), freshnessProofMessage.encode(b));

const findVersion = ({ documents }: Freshness, name: string): number | undefined =>
  documents.find((entry) => entry.name === name)?.version;

/** Returns the freshness status of a party's documents at `nowMs`. */
export function freshnessOf(known: Knowing, nowMs: number): FreshnessStatus {
  const { view } = known;
  const terms = view.policy.freshness;
  const freshness = getValidFreshness(known);
  if (!freshness) return { state: terms ? 'missing' : 'not_required' };
  const { issued_at_ms: issuedAtMs, not_after_ms } = freshness.statement;
  const isOutdated = (['policy', 'roster'] as const).some(
    (name) => (findVersion(freshness.statement, name) ?? 0) > view[name].version,
  );
  if (isOutdated) return { state: 'outdated', issuedAtMs };
  if (!terms) return { state: 'not_required', issuedAtMs };
  const freshUntilMs = Math.min(not_after_ms, issuedAtMs + terms.max_age_ms);
  const stopsAtMs = freshUntilMs + terms.grace_ms;
  const state = nowMs <= freshUntilMs ? 'fresh' : nowMs <= stopsAtMs ? 'grace' : 'stale';
  return { state, issuedAtMs, freshUntilMs, stopsAtMs };
}

const reasons: Partial<Record<FreshnessState, string>> = {
  missing: 'no freshness statement confirms that the policy and roster are current',
  stale: 'the latest freshness statement for the policy and roster is too old',
  outdated: 'a freshness statement names a newer policy or roster than this party has',
};

/**
 * Returns a message for the operator that explains why the party has stopped taking part, or undefined if its documents
 * are fresh enough.
 */
export const freshnessProblem = (status: FreshnessStatus): string | undefined => {
  const reason = reasons[status.state];
  const at = status.issuedAtMs === undefined ? '' : ` (issued ${new Date(status.issuedAtMs).toISOString()})`;
  return reason && `${reason}${at}; newer documents may have been withheld`;
};

/** Returns the document versions and their freshness as JSON for status output. */
export function documentsReport(known: Knowing | undefined, nowMs: number) {
  const { state, issuedAtMs, freshUntilMs, stopsAtMs }: FreshnessStatus = known
    ? freshnessOf(known, nowMs)
    : { state: 'missing' };
  const iso = (ms: number | undefined): string | null => (ms === undefined ? null : new Date(ms).toISOString());
  return {
    policy: known?.view.policy.version ?? null,
    roster: known?.view.roster.version ?? null,
    freshness: state,
    issued_at: iso(issuedAtMs),
    fresh_until: iso(freshUntilMs),
    stops_at: iso(stopsAtMs),
  };
}

/**
 * Returns the seconds until the party stops taking part, which is 0 or less once it has stopped. Returns undefined if
 * no statement is required.
 */
export function freshnessLeft({ state, stopsAtMs }: FreshnessStatus, nowMs: number): number | undefined {
  if (state === 'not_required') return undefined;
  return stopsAtMs === undefined ? 0 : (stopsAtMs - nowMs) / 1000;
}

/** Throws `stale_documents` if the documents cannot be confirmed as current. */
export function checkFresh(known: Knowing, nowMs: number): void {
  const problem = freshnessProblem(freshnessOf(known, nowMs));
  ensure('fleet.fresh', problem === undefined, 'stale_documents', problem ?? '');
}

export interface StatementTerms {
  readonly issuedAtMs: number;
  readonly notAfterMs: number;
}

/** Signs a freshness statement for these documents with the authority's key. */
export const signFreshness = (
  { fleet, secretKey }: Authority,
  documents: FleetDocuments,
  terms: StatementTerms,
): FreshnessProof => ({
  statement: signDocument(freshnessMessage, fleet, buildStatement(fleet, documents, terms), secretKey),
});

/**
 * Signs a freshness statement with a delegated online key.
 * @throws SecaggError `policy` if the terms exceed the limits of the delegation.
 */
export function signFreshnessWithKey(
  authorityKey: Bytes,
  fleet: string,
  signer: { readonly key: Signed; readonly secretKey: Bytes },
  documents: FleetDocuments,
  terms: StatementTerms,
): FreshnessProof {
  checkBytes('authorityKey', authorityKey);
  const body = buildStatement(fleet, documents, terms);
  const proof = { key: signer.key, statement: signDocument(freshnessMessage, fleet, body, signer.secretKey) };
  verifyFreshness(authorityKey, fleet, proof);
  return proof;
}

function buildStatement(
  fleet: string,
  { policy, roster }: FleetDocuments,
  { issuedAtMs, notAfterMs }: StatementTerms,
): Freshness {
  const entry = (name: 'policy' | 'roster', body: Bytes, version: number) => ({
    name,
    version,
    hash: documentHash(name, body),
  });
  return {
    v: 1,
    fleet,
    issued_at_ms: issuedAtMs,
    not_after_ms: notAfterMs,
    documents: [
      entry('policy', policy.body, policyMessage.decode(policy.body).version),
      entry('roster', roster.body, rosterMessage.decode(roster.body).version),
    ],
  };
}

export interface FreshnessKeyRequest {
  /** Drawn from the same sequence as certificate serial numbers. */
  readonly serial: number;
  readonly publicKey: Bytes;
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
  readonly maxLifetimeMs: number;
}

/** Authorises an online key to sign freshness statements within the given limits. */
export function lendFreshnessKey(authority: Authority, request: FreshnessKeyRequest): Signed {
  if (request.notAfterMs <= request.notBeforeMs)
    throw new SecaggError('invalid', 'the key must expire after it becomes valid', { path: 'not_after_ms' });
  const body: FreshnessKey = {
    v: 1,
    fleet: authority.fleet,
    serial: request.serial,
    public_key: request.publicKey,
    not_before_ms: request.notBeforeMs,
    not_after_ms: request.notAfterMs,
    max_lifetime_ms: request.maxLifetimeMs,
  };
  return signDocument(freshnessKeyMessage, authority.fleet, body, authority.secretKey);
}

/**
 * Returns the seconds until each document expires, which is 0 or less if it has expired. `certificate` is absent if the
 * party has none, and `freshness` is absent if the policy requires no statement.
 */
export function secondsLeft(
  known: Knowing,
  party: PartyId,
  nowMs: number,
): { policy: number; roster: number; certificate?: number; freshness?: number } {
  const { policy, roster, certificates } = known.view;
  const until = ({ not_after_ms: endMs }: { readonly not_after_ms: number }): number => (endMs - nowMs) / 1000;
  const certificate = certificates.get(party);
  const freshness = freshnessLeft(freshnessOf(known, nowMs), nowMs);
  return {
    policy: until(policy),
    roster: until(roster),
    ...(certificate ? { certificate: until(certificate) } : {}),
    ...(freshness === undefined ? {} : { freshness }),
  };
}
