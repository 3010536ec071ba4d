/**
 * Records seed messages that are not tied to a round: fleet documents and requests to the authority and coordinator.
 */
import { generateIdentityKey } from '@secagg/crypto';
import { signTotal, verifyCohortRound } from '@secagg/protocol/internal/cohorts/cohort-sums';
import { createAuthority, handOver, signRoster } from '@secagg/protocol/internal/core/fleet/authority';
import { askToEnrol, askToRenew, invite } from '@secagg/protocol/internal/core/fleet/enrolment';
import { lendFreshnessKey, signFreshness, signFreshnessWithKey } from '@secagg/protocol/internal/core/fleet/freshness';
import { signRead } from '@secagg/protocol/internal/core/fleet/signed-read';
import { type LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { type Bytes, type CohortRound, type PartyId, type Signed } from '@secagg/schema';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import {
  enrolmentMessage,
  enrolmentRequestMessage,
  fleetDocumentsMessage,
  handOverMessage,
  invitationMessage,
  invitationTokenMessage,
  rosterMessage,
} from '@secagg/schema/internal/messages/fleet';
import {
  freshnessKeyMessage,
  freshnessMessage,
  freshnessProofMessage,
} from '@secagg/schema/internal/messages/freshness';
import { operatorRequestMessage } from '@secagg/schema/internal/messages/operator';
import { readProofMessage } from '@secagg/schema/internal/messages/read-proof';
import { cohortRoundMessage, cohortSumsMessage, totalMessage } from '@secagg/schema/internal/messages/total';
import { attestedOutcomeMessage } from '@secagg/schema/internal/messages/transcript';
import { unsafeSeededRandom } from '@secagg/test-support/random';

/** Collects encoded messages by type. */
export class Recorder {
  readonly messages = new Map<string, Bytes[]>();

  add(type: string, bytes: Bytes): Bytes {
    const held = this.messages.get(type) ?? [];
    this.messages.set(type, held);
    if (held.length < 40) held.push(bytes);
    return bytes;
  }

  signed(type: string, signed: Signed): void {
    this.add(type, signed.body);
    for (const name of ['signed', `signed ${type}`]) this.add(name, signedMessage.encode(signed));
  }
}

const LIFETIME_MS = 1_000_000;

export function recordFleet(record: Recorder, fleet: LocalFleet, now: number): void {
  const { policy, roster } = fleet.view.documents;
  record.signed('policy', policy);
  record.signed('roster', roster);
  record.add(fleetDocumentsMessage.type, fleetDocumentsMessage.encode({ policy, roster }));
  for (const signed of fleet.view.roster.certificates.slice(0, 3)) record.signed('certificate', signed);
  recordHandOver(record, fleet);
  recordFreshness(record, fleet, now);
  recordEnrolment(record, fleet, now);
  const request = {
    v: 1 as const,
    fleet: fleet.view.fleet,
    operator: fleet.routers[0].identity.id,
    nonce: new Uint8Array(16),
    issued_at_ms: now,
  };
  const round = { action: 'start-round' as const, cluster: fleet.cluster, overrides: { groups: 2, rho_units: 1 } };
  for (const action of [{ action: 'start-epoch' as const }, round])
    record.add(operatorRequestMessage.type, operatorRequestMessage.encode({ ...request, ...action }));
}

/** Records a hand-over to a new authority key, and a roster that contains it and is signed by the new key. */
function recordHandOver(record: Recorder, { authority, view }: LocalFleet): void {
  const next = createAuthority(view.fleet, unsafeSeededRandom('next authority'));
  const link = handOver(authority, next);
  record.add(handOverMessage.type, link.body);
  const { version, issued_at_ms: issuedAtMs, not_after_ms: notAfterMs } = view.roster;
  const terms = { version: version + 1, issuedAtMs, notAfterMs, certificates: [] };
  record.signed(rosterMessage.type, signRoster(next, { ...terms, handOvers: [link] }));
}

/** Records freshness statements signed by the authority and by a delegated key. */
function recordFreshness(record: Recorder, { authority, view }: LocalFleet, now: number): void {
  const lent = generateIdentityKey((length) => new Uint8Array(length).fill(7));
  const key = lendFreshnessKey(authority, {
    serial: 1000,
    publicKey: lent.publicKey,
    notBeforeMs: now,
    notAfterMs: now + LIFETIME_MS,
    maxLifetimeMs: LIFETIME_MS,
  });
  const terms = { issuedAtMs: now, notAfterMs: now + LIFETIME_MS };
  const statements = [
    signFreshness(authority, view.documents, terms),
    signFreshnessWithKey(authority.publicKey, view.fleet, { key, ...lent }, view.documents, terms),
  ];
  record.signed(freshnessKeyMessage.type, key);
  for (const proof of statements) {
    record.signed(freshnessMessage.type, proof.statement);
    record.add(freshnessProofMessage.type, freshnessProofMessage.encode(proof));
  }
}

/** Records two certificate requests: a renewal and an enrolment by invitation, with the invitee's signed read. */
function recordEnrolment(record: Recorder, { authority, view, cluster, routers }: LocalFleet, now: number): void {
  const [{ identity }] = routers;
  const terms = {
    fleet: view.fleet,
    authorityKey: authority.publicKey,
    id: 'invited' as PartyId,
    roles: ['router' as const],
    organisation: 'fuzz',
    cluster,
    issuedAtMs: now,
    notAfterMs: now + LIFETIME_MS,
  };
  const token = invite(identity, terms, (length) => new Uint8Array(length).fill(9));
  record.add(invitationTokenMessage.type, invitationTokenMessage.encode(token));
  record.signed(invitationMessage.type, token.invitation);
  const keys = {
    authorityKey: authority.publicKey,
    party: terms.id,
    secretKeys: [token.secret],
    invitation: token.invitation,
  };
  record.add(readProofMessage.type, new Uint8Array(Buffer.from(signRead(keys, '/v1/fleet', now), 'base64url')));
  for (const request of [askToRenew(view, identity), askToEnrol(token, new Uint8Array(32).fill(8))]) {
    record.add(enrolmentMessage.type, request.body);
    record.add(enrolmentRequestMessage.type, enrolmentRequestMessage.encode(request));
  }
}

/**
 * Records a round as submitted to a parent service, and the total that the parent signs.
 * @param key the key of a published round that the members have attested
 */
export function recordTotal(record: Recorder, { authority, coordinator, view }: LocalFleet, key: string): void {
  const outcome = attestedOutcomeMessage.decode(coordinator.outcome(key, true));
  const proof: CohortRound = { v: 1, ...view.documents, outcome };
  record.add(cohortRoundMessage.type, cohortRoundMessage.encode(proof));
  const sums = verifyCohortRound(authority.publicKey, proof);
  record.add(cohortSumsMessage.type, cohortSumsMessage.encode(sums));
  record.signed(totalMessage.type, signTotal(coordinator.context.identity, 1, sums));
}
