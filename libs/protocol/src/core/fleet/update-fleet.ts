/**
 * Verifies and applies newer fleet documents, which are never rolled back (docs/design/protocol.md, "Fleet documents").
 */
import { type Bytes, SecaggError } from '@secagg/schema';
import { freshnessProofMessage } from '@secagg/schema/internal/messages/freshness';
import { AUTHORITY, encodeEvidence, ProvenMisbehaviour } from '../../accountability/evidence/verify-evidence';
import { ensure } from '../checks/check';
import { sameBytes, sameDocument } from '../wire/documents';
import { type FleetDocuments, type FleetView, rivalHandOvers, verifyFleet } from './fleet-view';
import { type FreshnessTaken, storedFreshness, type VerifiedFreshness } from './freshness';

export interface FleetUpdated {
  readonly type: 'fleet-updated';
  readonly documents: FleetDocuments;
  /** When the party accepted the documents, by its own clock. Absent in events stored by earlier releases. */
  readonly atMs?: number;
}

/**
 * Verifies documents against the trusted authority key and returns the event to persist, or no event if they are
 * already the active documents.
 * @throws SecaggError `policy` if a document is older than the known one, or differs from it but has the same version.
 */
export function updateFleet(view: FleetView, documents: FleetDocuments, nowMs?: number): readonly FleetUpdated[] {
  // The active documents are received repeatedly, so skip verification for them.
  if (sameDocument(documents.policy, view.documents.policy) && sameDocument(documents.roster, view.documents.roster))
    return [];
  const next = verifyNext(view, documents);
  if (next.fleet !== view.fleet) throw new SecaggError('policy', 'the documents belong to a different fleet');
  const compare = (name: 'policy' | 'roster') => {
    const known = view[name].version;
    const offered = next[name].version;
    const rejectUnless = (holds: boolean, problem: string): void => ensure('fleet.newest', holds, 'policy', problem);
    rejectUnless(
      offered >= known,
      `the ${name} (version ${offered}) is older than the latest known (version ${known})`,
    );
    const same = sameBytes(documents[name].body, view.documents[name].body);
    rejectUnless(offered !== known || same, `two different ${name} documents have version ${known}`);
    return same;
  };
  const policySame = compare('policy');
  const rosterSame = compare('roster');
  return policySame && rosterSame ? [] : [{ type: 'fleet-updated', documents, atMs: nowMs }];
}

/**
 * Verifies new documents against the current authority key, so that a former key is useless even if it is stolen. The
 * roster must retain all hand-overs, because this party restarts from the key that it was configured with.
 */
function verifyNext(view: FleetView, documents: FleetDocuments): FleetView {
  const known = view.roster.hand_overs ?? [];
  const rivals = rivalHandOvers(view.fleet, known, documents.roster);
  if (rivals) {
    const accusation = { kind: 'two-hand-overs', fleet: view.fleet, party: AUTHORITY, certificates: [] } as const;
    throw new ProvenMisbehaviour(
      'policy',
      'an authority key was handed over to two different successors, so it has been compromised',
      { check: 'fleet.authority' },
      encodeEvidence({ ...accusation, statements: rivals }),
    );
  }
  const next = verifyFleet(view.authorityKey, documents);
  const isKept = known.every(({ body }, i) => {
    const kept = next.roster.hand_overs?.[i];
    return kept !== undefined && sameBytes(kept.body, body);
  });
  ensure('fleet.authority', isKept, 'policy', "the roster omits one of the authority's known hand-overs");
  return next;
}

/** The minimum number of previous views to retain. A round in progress survives this many document updates. */
const MIN_VIEWS = 4;
/**
 * Additional views are retained as long as the total size of their rosters is small, because a growing fleet admits
 * routers one at a time.
 */
const MAX_VIEWS = 32;
const MAX_CERTIFICATES = 10_000;

/** Applies a persisted update. Earlier views are retained for the rounds that were announced under them. */
export function evolveFleet(view: FleetView, { documents, atMs }: FleetUpdated): FleetView {
  const keep = (known: FleetView | undefined, kept: number, certificates: number): FleetView | undefined => {
    if (!known) return undefined;
    const total = certificates + known.certificates.size;
    if (kept >= MIN_VIEWS && (kept >= MAX_VIEWS || total > MAX_CERTIFICATES)) return undefined;
    return { ...known, previous: keep(known.previous, kept + 1, total) };
  };
  return { ...verifyFleet(view.authorityKey, documents), takenAtMs: atMs, previous: keep(view, 0, 0) };
}

/**
 * Returns the authority key that must have signed the documents in a transcript. A former key is accepted only for
 * documents that this party still retains.
 */
export function authorityOfRecord(view: FleetView, documents: FleetDocuments): Bytes {
  for (let known: FleetView | undefined = view; known; known = known.previous) {
    const { policy, roster } = known.documents;
    if (sameDocument(policy, documents.policy) && sameDocument(roster, documents.roster)) return known.authorityKey;
  }
  return view.authorityKey;
}

/**
 * Returns a function that builds a role's initial state from the first event, which must contain fleet documents signed
 * by the authority.
 * @param empty Creates the role's empty state from the verified view.
 */
export const beginWith =
  <State>(authorityKey: Uint8Array, empty: (view: FleetView) => State) =>
  (event: { readonly type: string }): State => {
    if (event.type !== 'fleet-updated')
      throw new SecaggError('internal', 'the journal does not begin with the fleet documents');
    return empty(verifyFleet(authorityKey, (event as FleetUpdated).documents));
  };

/** Applies a document event. These events are handled identically in every role. */
export function evolveDocuments(
  state: { view: FleetView; freshness?: VerifiedFreshness },
  event: FleetUpdated | FreshnessTaken,
): void {
  if (event.type === 'fleet-updated') state.view = evolveFleet(state.view, event);
  else state.freshness = storedFreshness(event.proof);
}

/** Fleet documents and the time at which they were accepted. */
type StoredDocuments = FleetDocuments & Pick<FleetUpdated, 'atMs'>;

/** Serialises a view and its predecessors, oldest first. */
export function storedView({ previous, documents, takenAtMs }: FleetView): StoredDocuments[] {
  const stored = { ...documents, atMs: takenAtMs };
  return [...(previous ? storedView(previous) : []), stored];
}

/** Restores a stored view, verifying every document again against the authority's key. */
export function restoreView(authorityKey: Uint8Array, stored: readonly StoredDocuments[]): FleetView {
  const [oldest, ...later] = stored.map(({ policy, roster, atMs }) => ({ documents: { policy, roster }, atMs }));
  if (!oldest) throw new SecaggError('internal', 'the snapshot has no fleet documents');
  return later.reduce(
    (view, update) => evolveFleet(view, { type: 'fleet-updated', ...update }),
    verifyFleet(authorityKey, oldest.documents),
  );
}

/** Serialises the latest freshness proof for a snapshot. */
export const storedProof = ({ freshness }: { freshness?: VerifiedFreshness }): { freshness?: Uint8Array } =>
  freshness ? { freshness: freshnessProofMessage.encode(freshness.proof) } : {};

export const restoredProof = ({ freshness }: { freshness?: Uint8Array }): { freshness?: VerifiedFreshness } =>
  freshness ? { freshness: storedFreshness(freshness) } : {};
