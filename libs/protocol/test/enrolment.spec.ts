/** Tests who can request a certificate, and that a coordinator or an attacker cannot misuse a request. */
import { generateIdentityKey, signMessage } from '@secagg/crypto';
import { type ClusterHash, type EnrolmentRequest, type Invitation, type PartyId } from '@secagg/schema';
import {
  enrolmentMessage,
  enrolmentRequestMessage,
  invitationMessage,
  type Role,
} from '@secagg/schema/internal/messages/fleet';
import { codePoint } from '@secagg/test-support/code-point';
import * as fc from 'fast-check';
import { receiveEnrolment, waitingEnrolments } from '../src/core/coordinator/enrolments';
import { evolveCoordinator } from '../src/core/coordinator/role';
import { emptyCoordinator } from '../src/core/coordinator/state';
import {
  clusterTerms,
  createAuthority,
  issueCertificate,
  policyTerms,
  signPolicy,
  signRoster,
} from '../src/core/fleet/authority';
import {
  askToEnrol,
  askToRenew,
  invitationText,
  invite,
  parseInvitation,
  verifyEnrolment,
} from '../src/core/fleet/enrolment';
import { type FleetDocuments, verifyFleet } from '../src/core/fleet/fleet-view';
import { hex, signDocument } from '../src/core/wire/documents';
import { catchCode, now, random } from './support/scenario';

const HOUR_MS = 3_600_000;
const authority = createAuthority('acme', random);
const cluster = 'ab'.repeat(16) as ClusterHash;
const keysById = new Map(
  ['operator', 'member', 'joining', 'thief'].map((id) => [id, generateIdentityKey(random)] as const),
);
const key = (id: string) => keysById.get(id) as ReturnType<typeof generateIdentityKey>;
const party = (id: string) => ({ id: id as PartyId, secretKey: key(id).secretKey });

const certificate = (id: string, serial: number, roles: Role[]) =>
  issueCertificate(authority, {
    id,
    roles,
    serial,
    publicKey: key(id).publicKey,
    organisation: 'x',
    notBeforeMs: now - HOUR_MS,
    notAfterMs: now + 1000 * HOUR_MS,
  });
const policy = signPolicy(
  authority,
  policyTerms({
    issued_at_ms: now,
    committee: { candidates: ['member' as PartyId], size: 1, threshold: 1 },
    clusters: [clusterTerms(cluster, { min_participants_per_group: 1, max_round_rho_units: 1, budget_rho_units: 1 })],
  }),
);
const known = [certificate('operator', 1, ['operator']), certificate('member', 2, ['committee', 'router'])];
const documents = (version: number, certificates = known, revokedSerials: number[] = []): FleetDocuments => ({
  policy,
  roster: signRoster(authority, {
    version,
    issuedAtMs: now,
    notAfterMs: now + 1000 * HOUR_MS,
    certificates,
    revokedSerials,
  }),
});
const makeView = (...args: Parameters<typeof documents>) => verifyFleet(authority.publicKey, documents(...args));
const view = makeView(1);

const invited = (changes: Partial<Parameters<typeof invite>[1]> = {}, operator = 'operator') =>
  invite(
    party(operator),
    {
      fleet: 'acme',
      authorityKey: authority.publicKey,
      id: 'joining' as PartyId,
      roles: ['router'],
      organisation: 'x',
      cluster,
      issuedAtMs: now,
      notAfterMs: now + HOUR_MS,
      ...changes,
    },
    random,
  );
const ask = (token = invited(), secretKey = key('joining').secretKey) => askToEnrol(token, secretKey);
const rejectionCode = (request: EnrolmentRequest, atMs = now, known = view) =>
  catchCode(() => verifyEnrolment(known, request, atMs));

describe('an invitation', () => {
  it('round-trips through text and ignores surrounding whitespace', () => {
    const token = invited();
    expect(parseInvitation(`  ${invitationText(token)}\n`)).toEqual(token);
    for (const text of ['', 'secagg1-', invitationText(token).slice(0, -9), `${invitationText(token)} x`])
      expect(catchCode(() => parseInvitation(text))).toBe('malformed');
  });

  it('parses when complete and is rejected when truncated', async () => {
    const token = invited();
    const name = fc.string({ unit: 'grapheme', minLength: 1, maxLength: 40 }).filter((text) => text.length <= 128);
    await fc.assert(
      fc.property(name, fc.uint8Array({ minLength: 32, maxLength: 32 }), fc.nat(), (clusterName, secret, cut) => {
        const whole = { ...token, secret, cluster_name: clusterName };
        const text = invitationText(whole);
        expect(parseInvitation(text)).toEqual(whole);
        expect(catchCode(() => parseInvitation(text.slice(0, cut % text.length)))).toBe('malformed');
      }),
    );
  });

  it('is rejected as malformed for arbitrary text', async () => {
    const text = fc.oneof(
      fc.string({ unit: codePoint }),
      fc.base64String().map((rest) => `secagg1-${rest}`),
    );
    await fc.assert(
      fc.property(text, (other) => expect(catchCode(() => parseInvitation(other))).toBe('malformed')),
      { numRuns: 500 },
    );
  });

  it('authorises its party only during its validity period', () => {
    const request = ask();
    expect(verifyEnrolment(view, request, now)).toMatchObject({
      enrolment: { id: 'joining', public_key: key('joining').publicKey },
      invitation: { operator: 'operator', roles: ['router'], cluster },
    });
    expect(rejectionCode(request, now + HOUR_MS)).toBeUndefined();
    expect(rejectionCode(request, now + HOUR_MS + 1)).toBe('expired');
    expect(rejectionCode(ask(invited({ notAfterMs: now + 32 * 24 * HOUR_MS })))).toBe('policy');
    expect(rejectionCode(ask(invited({ issuedAtMs: now + HOUR_MS, notAfterMs: now + 2 * HOUR_MS })))).toBe('policy');
  });

  it('is valid only if signed by an operator on the roster', () => {
    expect(rejectionCode(ask(invited({}, 'member')))).toBe('wrong_role');
    expect(rejectionCode(ask(invited({}, 'thief')))).toBe('unknown_party');
    expect(rejectionCode(ask(), now, makeView(2, known, [1]))).toBe('revoked');
    // The invitation names the operator but is signed with another key.
    const token = invited();
    const body = invitationMessage.decode(token.invitation.body);
    const forged = signDocument(invitationMessage, 'acme', body, key('thief').secretKey);
    expect(rejectionCode(ask({ ...token, invitation: forged }))).toBe('bad_signature');
  });

  it('cannot be misused by a party that relays the request', () => {
    const token = invited();
    const honest = ask(token);
    const enrolment = { ...enrolmentMessage.decode(honest.body), public_key: key('thief').publicKey };
    const body = enrolmentMessage.encode(enrolment);
    const signed = signMessage(key('thief').secretKey, { type: 'enrolment', fleet: 'acme' }, body);
    // The coordinator substitutes its own key, but lacks the invitation's secret.
    expect(rejectionCode({ ...honest, body, signature: signed })).toBe('bad_signature');
    expect(rejectionCode({ ...honest, body, signature: signed, authorisation: signed })).toBe('bad_signature');
    // The requester does not hold the key to be certified.
    expect(rejectionCode({ ...honest, signature: honest.authorisation })).toBe('bad_signature');
    // One party's invitation is used under another party's name.
    const other = enrolmentMessage.encode({ ...enrolmentMessage.decode(honest.body), id: 'other' as PartyId });
    const by = (secret: Uint8Array) => signMessage(secret, { type: 'enrolment', fleet: 'acme' }, other);
    expect(
      rejectionCode({
        ...honest,
        body: other,
        signature: by(key('joining').secretKey),
        authorisation: by(token.secret),
      }),
    ).toBe('policy');
  });

  it('cannot certify a second key until the first is revoked', () => {
    const token = invited({ id: 'member' as PartyId });
    expect(rejectionCode(ask(token, key('thief').secretKey))).toBe('duplicate');
    expect(rejectionCode(ask(token, key('thief').secretKey), now, makeView(2, known, [2]))).toBeUndefined();
  });
});

describe('a renewal', () => {
  it('needs the current key to certify the same or a new key', () => {
    for (const next of ['member', 'joining'])
      expect(verifyEnrolment(view, askToRenew(view, party('member'), key(next).secretKey), now).enrolment).toEqual({
        v: 1,
        fleet: 'acme',
        id: 'member',
        public_key: key(next).publicKey,
        replaces: 2,
        ...(next === 'member' ? {} : { asked_at_ms: now }),
      });
  });

  it('expires after a month, or with the certificate, when changing keys', () => {
    const ask = (atMs: number) => askToRenew(view, party('member'), key('joining').secretKey, atMs);
    const day = 24 * HOUR_MS;
    const early = ask(now);
    expect([0, 31, 32].map((days) => rejectionCode(early, now + days * day))).toEqual([
      undefined,
      undefined,
      'expired',
    ]);
    const due = ask(now + 40 * day);
    expect(enrolmentMessage.decode(due.body)).not.toHaveProperty('asked_at_ms');
    // Certificates in this test last 1000 hours.
    expect([0, 40, 42].map((days) => rejectionCode(due, now + days * day))).toEqual(['expired', undefined, 'expired']);
  });

  it('is rejected without the current key and a valid, current certificate', () => {
    const request = askToRenew(view, party('member'));
    expect(rejectionCode(askToRenew(view, { ...party('thief'), id: 'member' as PartyId }))).toBe('bad_signature');
    expect(rejectionCode(request, now, makeView(2, known, [2]))).toBe('revoked');
    expect(rejectionCode(request, now + 2000 * HOUR_MS)).toBe('expired');
    const renewed = makeView(2, [known[0], certificate('member', 3, ['committee', 'router'])]);
    expect(rejectionCode(request, now, renewed)).toBe('policy');
  });
});

describe('a coordinator', () => {
  const take = (state: ReturnType<typeof emptyCoordinator>, request: EnrolmentRequest, atMs = now): number => {
    const events = receiveEnrolment(state, enrolmentRequestMessage.encode(request), atMs);
    for (const event of events) evolveCoordinator(state, event);
    return events.length;
  };
  const waiting = (state: ReturnType<typeof emptyCoordinator>, atMs = now) =>
    waitingEnrolments(state, atMs).map(({ enrolment }) => `${enrolment.id} ${hex(enrolment.public_key).slice(0, 8)}`);
  const named = (id: string, by = id) => `${id} ${hex(key(by).publicKey).slice(0, 8)}`;

  it('stores a request once, until the roster contains the certificate', () => {
    const state = emptyCoordinator(view);
    const request = ask();
    expect([take(state, request), take(state, request)]).toEqual([1, 0]);
    expect(waiting(state)).toEqual([named('joining')]);
    const next = documents(2, [...known, certificate('joining', 3, ['router'])]);
    evolveCoordinator(state, { type: 'fleet-updated', documents: next });
    expect(waiting(state)).toEqual([]);
    expect(take(state, request)).toBe(0);
  });

  it('accepts one key per invitation and prefers a later invitation', () => {
    const state = emptyCoordinator(view);
    const token = invited();
    take(state, ask(token));
    expect(catchCode(() => take(state, ask(token, key('thief').secretKey)))).toBe('duplicate');
    expect(take(state, ask(invited({ issuedAtMs: now + 1 }), key('thief').secretKey))).toBe(1);
    expect(waiting(state)).toEqual([named('joining', 'thief')]);
  });

  it('drops expired invitations and renewals of revoked certificates', () => {
    const state = emptyCoordinator(view);
    take(state, ask());
    take(state, askToRenew(view, party('member')), now + 1);
    expect(waiting(state)).toEqual([named('joining'), named('member')]);
    expect(waiting(state, now + 2 * HOUR_MS)).toEqual([named('member')]);
    evolveCoordinator(state, { type: 'fleet-updated', documents: documents(2, known, [2]) });
    expect(waiting(state)).toEqual([named('joining')]);
  });

  it('lets a certified party change its requested key once a day', () => {
    const state = emptyCoordinator(view);
    take(state, askToRenew(view, party('member')));
    const other = askToRenew(view, party('member'), key('joining').secretKey);
    expect(catchCode(() => take(state, other, now + HOUR_MS))).toBe('duplicate');
    expect(take(state, other, now + 25 * HOUR_MS)).toBe(1);
  });

  it('limits the number of pending requests', () => {
    const state = emptyCoordinator(view);
    const request = (i: number) => ask(invited({ id: `joining-${i}` as Invitation['id'] }));
    for (let i = 0; i < 1024; i++) take(state, request(i));
    expect(catchCode(() => take(state, request(1024)))).toBe('overloaded');
    expect(take(state, ask(invited({ id: 'joining-7' as PartyId, issuedAtMs: now + 1 })))).toBe(1);
    // Existing parties can still renew their certificates.
    expect(take(state, askToRenew(view, party('member')))).toBe(1);
    // Revoking a compromised operator's certificate also drops that operator's invitations.
    evolveCoordinator(state, { type: 'fleet-updated', documents: documents(2, known, [1]) });
    expect(waiting(state)).toEqual([named('member')]);
  });
});
