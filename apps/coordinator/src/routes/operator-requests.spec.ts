import { randomBytes } from 'node:crypto';
import { generateIdentityKey } from '@secagg/crypto';
import { emptyCoordinator } from '@secagg/protocol/internal/core/coordinator/state';
import {
  clusterTerms,
  createAuthority,
  issueCertificate,
  policyTerms,
  signPolicy,
  signRoster,
} from '@secagg/protocol/internal/core/fleet/authority';
import { verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { signDocument } from '@secagg/protocol/internal/core/wire/documents';
import { type ClusterHash, type PartyId, SecaggError, type Signed } from '@secagg/schema';
import { type Role } from '@secagg/schema/internal/messages/fleet';
import { type OperatorRequest, operatorRequestMessage } from '@secagg/schema/internal/messages/operator';
import { ReplayCutoff } from '../access/replay-cutoff';
import { verifyOperatorRequest } from './operator-requests';

const now = Date.UTC(2026, 0, 1);
const random = (length: number) => new Uint8Array(randomBytes(length));
const authority = createAuthority('trial', random);
const cluster = 'ab'.repeat(16) as ClusterHash;
const keys = {
  operator: generateIdentityKey(random),
  other: generateIdentityKey(random),
  router: generateIdentityKey(random),
};
const certify = (id: keyof typeof keys, serial: number, roles: Role[]) =>
  issueCertificate(authority, {
    id,
    roles,
    serial,
    publicKey: keys[id].publicKey,
    organisation: 'x',
    notBeforeMs: now - 1e6,
    notAfterMs: now + 1e9,
  });
const view = verifyFleet(authority.publicKey, {
  policy: signPolicy(
    authority,
    policyTerms({
      issued_at_ms: now,
      clock_tolerance_ms: 60_000,
      committee: { candidates: ['router' as PartyId], size: 1, threshold: 1 },
      clusters: [clusterTerms(cluster, { min_participants_per_group: 1, max_round_rho_units: 1, budget_rho_units: 1 })],
    }),
  ),
  roster: signRoster(authority, {
    version: 1,
    issuedAtMs: now,
    notAfterMs: now + 1e9,
    certificates: [
      certify('operator', 1, ['operator']),
      certify('other', 2, ['operator']),
      certify('router', 3, ['router']),
    ],
  }),
});
const state = emptyCoordinator(view);

const requestBy = (id: keyof typeof keys, changes: object = {}, signer: keyof typeof keys = id): Signed =>
  signDocument(
    operatorRequestMessage,
    'trial',
    {
      v: 1,
      fleet: 'trial',
      operator: id,
      nonce: random(16),
      issued_at_ms: now,
      action: 'start-epoch',
      ...changes,
    } as OperatorRequest,
    keys[signer].secretKey,
  );
const getErrorCode = (run: () => unknown): string => {
  try {
    run();
  } catch (error) {
    if (error instanceof SecaggError) return error.code;
    throw error;
  }
  return 'accepted';
};

describe('verifyOperatorRequest', () => {
  it.each<[string, Signed, string]>([
    ['a future timestamp within the tolerance', requestBy('operator', { issued_at_ms: now + 60_000 }), 'accepted'],
    ['a past timestamp within the tolerance', requestBy('operator', { issued_at_ms: now - 60_000 }), 'accepted'],
    ['a request that is too old', requestBy('operator', { issued_at_ms: now - 60_001 }), 'expired'],
    ['a request too far in the future', requestBy('operator', { issued_at_ms: now + 60_001 }), 'expired'],
    ['a party without the operator role', requestBy('router'), 'wrong_role'],
    ["another operator's signature", requestBy('operator', {}, 'other'), 'bad_signature'],
    ['a request for another fleet', requestBy('operator', { fleet: 'elsewhere' }), 'bad_signature'],
    ['a request for another action', requestBy('operator', { action: 'start-round', cluster }), 'invalid'],
    ['an unknown party', requestBy('operator', { operator: 'nobody' }), 'unknown_party'],
  ])('handles %s: %s', (_name, signed, code) => {
    expect(getErrorCode(() => verifyOperatorRequest(state, signed, 'start-epoch', now, new ReplayCutoff()))).toBe(code);
  });

  it("returns a nonce that outlasts the request's validity", () => {
    const nonce = random(16);
    const verified = verifyOperatorRequest(
      state,
      requestBy('operator', { nonce }),
      'start-epoch',
      now,
      new ReplayCutoff(),
    );
    expect(verified.nonce).toMatchObject({ operator: 'operator', nonce });
    expect(verified.nonce.expiresAtMs).toBeGreaterThanOrEqual(now + 60_000);
  });
});

describe('after a recovery', () => {
  const DAY_MS = 86_400_000;
  const recovered = emptyCoordinator(view);
  let elapsedMs: number;
  let cutoff: ReplayCutoff;
  beforeEach(() => {
    elapsedMs = 0;
    cutoff = new ReplayCutoff(() => elapsedMs);
  });

  function recover(clockErrorMs: number): void {
    recovered.numbering.restoredAtMs = now + elapsedMs + clockErrorMs;
    cutoff.observe(recovered);
  }

  function verify(issuedAtMs: number, clockErrorMs = 0): void {
    const signed = requestBy('operator', { issued_at_ms: issuedAtMs });
    verifyOperatorRequest(recovered, signed, 'start-epoch', now + elapsedMs + clockErrorMs, cutoff);
  }

  it('accepts a new request immediately if the clock was correct', () => {
    recover(0);
    expect(() => verify(now + 1)).not.toThrow();
  });

  it.each([0, 30_000, 3 * DAY_MS])('never accepts an earlier request if the clock was %d ms ahead', (aheadMs) => {
    recover(aheadMs);
    for (elapsedMs of [0, 30_000, 60_001, 120_000, 3 * DAY_MS])
      for (const errorMs of [-60_000, -1, 0, 60_000, aheadMs])
        expect(getErrorCode(() => verify(now, errorMs))).toBe('expired');
  });

  it('accepts new requests after the wait that it states', () => {
    recover(3 * DAY_MS);
    expect(() => verify(now)).toThrow('sign a new one in 61 s');
    for (elapsedMs of [61_000, 3 * DAY_MS - 1, 4 * DAY_MS]) expect(() => verify(now + elapsedMs)).not.toThrow();
  });

  it('rejects the requests that a second recovery has lost', () => {
    recover(3 * DAY_MS);
    elapsedMs = DAY_MS;
    recovered.numbering.restoredAtMs = now + elapsedMs;
    expect(() => verify(now + elapsedMs)).toThrow('may be a replay');
  });
});
