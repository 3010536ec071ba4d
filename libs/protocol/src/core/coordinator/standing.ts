/** Tracks proven misbehaviour and excludes parties as the policy requires. */
import { type Bytes, type EvidenceKind, type PartyId, type RoundConfig } from '@secagg/schema';
import { checkBytes } from '@secagg/schema/internal/bytes';
import { evidenceKind } from '@secagg/schema/internal/messages/evidence';
import { domainHash } from '@secagg/crypto/internal/transcript/hashing';
import { ensure } from '../checks/check';
import { authorityKeysOf } from '../fleet/fleet-view';
import { hex } from '../wire/documents';
import {
  encodeEvidence,
  canBeAccidental,
  type Misbehaviour,
  signedCertificate,
  verifyEvidence,
} from '../../accountability/evidence/verify-evidence';
import { pieceKey } from '../wire/bindings';
import { decidedPieces, resolvedHash } from './open-sums';
import { type CoordinatorEvent, type CoordinatorState, roundOf, type RoundState } from './state';
import { getMemberId } from './round-helpers';

/**
 * Returns the storage key for evidence. Only one item is stored per kind, party and public key, so that a party cannot
 * fill the disk by misbehaving repeatedly.
 */
export const misbehaviourKey = ({
  kind,
  party,
  publicKey,
}: Pick<Misbehaviour, 'kind' | 'party' | 'publicKey'>): string => `${kind}:${party}:${hex(publicKey)}`;

/**
 * Returns the event that stores verified evidence, or no event if equivalent evidence is already stored.
 * @param proven The result of {@link verifyEvidence}, if it was already computed.
 * @throws Any error from {@link verifyEvidence}.
 */
export function recordMisbehaviour(
  state: CoordinatorState,
  evidence: Bytes,
  nowMs: number,
  proven: Misbehaviour = verifyEvidence(state.view.authorityKey, evidence),
): CoordinatorEvent[] {
  checkBytes('evidence', evidence);
  return state.misbehaviour.has(misbehaviourKey(proven))
    ? []
    : [{ type: 'misbehaviour-proven', evidence, atMs: nowMs }];
}

export function applyMisbehaviour(
  state: CoordinatorState,
  { evidence, atMs }: Extract<CoordinatorEvent, { type: 'misbehaviour-proven' }>,
): void {
  const proven = verifyEvidence(authorityKeysOf(state.view), evidence);
  state.misbehaviour.set(misbehaviourKey(proven), {
    id: hex(domainHash('evidence', evidence)).slice(0, 32),
    proven,
    evidence,
    atMs,
  });
}

/**
 * Returns whether the policy excludes a party. An exclusion lasts until the party has a certificate for a new key.
 * Misbehaviour that a lost disk could cause in an honest party does not count.
 */
export function isExcluded(state: CoordinatorState, party: string): boolean {
  return state.view.policy.misbehaviour === 'exclude' && convictions.some((kind) => isProven(state, kind, party));
}

/** Returns whether evidence of this kind is stored against the key that a party has in `view`. */
function isProven(state: CoordinatorState, kind: EvidenceKind, party: string, view = state.view): boolean {
  const publicKey = view.certificates.get(party as PartyId)?.public_key;
  return publicKey !== undefined && state.misbehaviour.has(misbehaviourKey({ kind, party, publicKey }));
}

const convictions = evidenceKind.options.filter((kind) => !canBeAccidental(kind));

/**
 * Returns the last round that a router must skip because it is proven to have sent an invalid input, or undefined if
 * there is no such proof or the policy has no quarantine. A proof cannot be a false alarm, so the quarantine is renewed
 * at every attempt until the router has a certificate for a new key.
 */
export function provenQuarantineEnd(state: CoordinatorState, config: RoundConfig, party: PartyId): number | undefined {
  const rounds = state.view.policy.clusters.find(({ cluster }) => cluster === config.cluster)?.quarantine_rounds;
  return rounds !== undefined && isProven(state, 'invalid-input', party) ? config.round + rounds - 1 : undefined;
}

/** Throws `excluded` if the party is excluded for proven misbehaviour. */
export function checkStanding(state: CoordinatorState, party: string): void {
  const problem = `${party} is excluded for proven misbehaviour`;
  ensure('standing.excluded', !isExcluded(state, party), 'excluded', problem, { party });
}

/** Returns evidence against each member of a round whose answer is contradicted by t others. */
export function evidenceOfLiars(state: CoordinatorState, key: string): Bytes[] {
  const round = roundOf(state, key);
  return [...round.liars].flatMap((liar) => {
    // Do not rebuild stored evidence on every further answer.
    if (isProven(state, 'wrong-answer', getMemberId(round, liar), round.verified.view)) return [];
    const evidence = buildWrongAnswerEvidence(round, liar);
    return evidence ? [evidence] : [];
  });
}

/** Builds evidence using the roster that the round was announced under, because keys may have been replaced since. */
function buildWrongAnswerEvidence(round: RoundState, liar: number): Bytes | undefined {
  const { view } = round.verified;
  const { threshold, body: epoch, certificate } = round.verified.epoch;
  const own = round.answers.get(liar as never);
  if (!own) return undefined;
  for (const { group, piece } of decidedPieces(round)) {
    const name = pieceKey(group, piece);
    const agreed = resolvedHash(round, name);
    const claimed = own.hashes.get(name);
    if (agreed === undefined || claimed === undefined || claimed === agreed) continue;
    const others = [...round.answers].filter(([, answer]) => answer.hashes.get(name) === agreed).slice(0, threshold);
    if (others.length < threshold) continue;
    const signers = [liar, ...others.map(([member]) => member)];
    const certificates = signers.flatMap((member) => signedCertificate(view, epoch.members[member].id) ?? []);
    if (certificates.length < signers.length) return undefined;
    const statements = [own, ...others.map(([, answer]) => answer)].map(({ body }) => body.answer);
    const { id: party } = epoch.members[liar];
    const parts = { fleet: view.fleet, party, certificates, epoch: certificate, statements };
    return encodeEvidence({ kind: 'wrong-answer', ...parts });
  }
  return undefined;
}
