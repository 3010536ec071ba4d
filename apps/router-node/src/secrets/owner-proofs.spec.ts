import { generateIdentityKey, signMessage } from '@secagg/crypto';
import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { type PartyId } from '@secagg/schema';
import { encodeOwnerRequest, type OwnerRequest } from '@secagg/schema/internal/messages/owner-proof';
import { random } from '@secagg/test-support/random';
import { type OwnerParts, OwnerProofs } from './owner-proofs';

const id = 'router-0' as PartyId;
const [current, next, other] = Array.from({ length: 3 }, () => generateIdentityKey(random));
const request = { method: 'POST', target: '/v1/consent', body: Buffer.from('{"policy_version":2}') };
let nowMs: number;
let proofs: OwnerProofs;

function createProofs(certified?: Uint8Array): OwnerProofs {
  const certificates = new Map([[id, { public_key: certified }]]) as unknown as FleetView['certificates'];
  const identity: OwnerParts['identity'] = { id, secretKey: current.secretKey, nextKey: next.secretKey };
  return new OwnerProofs({ identity, fleet: { view: certified && { certificates } }, random, now: () => nowMs });
}

const encode = (changes: Partial<OwnerRequest> = {}) =>
  encodeOwnerRequest({ ...request, node: id, challenge: proofs.getChallenge(), ...changes });

const sign = ({ secretKey } = current, [domain, bytes] = encode()): string =>
  Buffer.from(signMessage(secretKey, domain, bytes)).toString('base64url');

beforeEach(() => {
  nowMs = 1_800_000_000_000;
  proofs = createProofs();
});

it('accepts a proof only once', () => {
  const header = sign();
  expect([proofs.redeem(header, request), proofs.redeem(header, request)]).toEqual([true, false]);
});

it.each<[string, Partial<OwnerRequest>]>([
  ['node', { node: 'router-1' }],
  ['challenge', { challenge: '00' }],
  ['method', { method: 'PUT' }],
  ['route', { target: '/v1/fleet' }],
  ['body', { body: Buffer.from('{"policy_version":3}') }],
])('rejects a proof for another %s', (_name, changes) => {
  expect(proofs.redeem(sign(current, encode(changes)), request)).toBe(false);
});

it('rejects a signature of another type', () => {
  const [domain, bytes] = encode();
  expect(proofs.redeem(sign(current, [{ ...domain, type: 'read-proof' }, bytes]), request)).toBe(false);
});

it('rejects a proof from before a restart', () => {
  const header = sign();
  expect(createProofs().redeem(header, request)).toBe(false);
});

it.each([61_000, -61_000])('rejects a proof once the clock has moved by %i ms', (shiftMs) => {
  const header = sign();
  nowMs += shiftMs;
  expect(proofs.redeem(header, request)).toBe(false);
});

it("does not let invalid proofs invalidate the owner's challenge", () => {
  const header = sign();
  for (const invalid of ['', ',', '%%', sign(other)]) expect(proofs.redeem(invalid, request)).toBe(false);
  expect(proofs.redeem(header, request)).toBe(true);
});

describe('during a renewal', () => {
  it('accepts either key until the roster lists the next one', () => {
    proofs = createProofs(current.publicKey);
    expect([current, next].map((key) => proofs.redeem(sign(key), request))).toEqual([true, true]);
  });

  it('no longer accepts the key that the roster has replaced', () => {
    proofs = createProofs(next.publicKey);
    expect(proofs.redeem(sign(current), request)).toBe(false);
    expect(proofs.redeem([sign(current), sign(next)].join(), request)).toBe(true);
  });
});
