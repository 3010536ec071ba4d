/**
 * Checks that both implementations agree on whether a hand-over chain links a trusted key to the current signing key.
 */
import { randomBytes } from 'node:crypto';
import {
  clusterTerms,
  createAuthority,
  handOver,
  policyTerms,
  signPolicy,
  signRoster,
} from '@secagg/protocol/internal/core/fleet/authority';
import { verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { sameBytes } from '@secagg/protocol/internal/core/wire/documents';
import { createClusterHash, type PartyId } from '@secagg/schema';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { type HandOver } from '@secagg/schema/internal/messages/fleet';
import { openFleet } from '../fleet.mjs';

const random = (length: number) => new Uint8Array(randomBytes(length));
const [first, second, third, stranger] = Array.from({ length: 4 }, () => createAuthority('fleet', random));
const one = handOver(first, second);
const two = handOver(second, third);
const cluster = clusterTerms(createClusterHash('a', 'salt'), {
  min_participants_per_group: 2,
  max_round_rho_units: 1,
  budget_rho_units: 1,
});
const committee = { size: 1, threshold: 1, candidates: ['router-0' as PartyId] };

it.each<[string, readonly HandOver[], typeof first, typeof first, boolean]>([
  ['none', [], first, first, true],
  ['trusting the first key', [one, two], third, first, true],
  ['trusting the second key', [one, two], third, second, true],
  ['trusting the last key', [one, two], third, third, true],
  ['trusting a key outside the chain', [one, two], third, stranger, false],
  ['signed by a former key', [one, two], second, second, false],
  ['in the wrong order', [two, one], second, first, false],
  ['returning to a former key', [one, handOver(second, first)], first, first, false],
  ['without the signature of the old key', [{ ...one, signature: one.next_signature }], second, first, false],
  ['without the signature of the new key', [{ ...one, next_signature: one.signature }], second, first, false],
  [
    'belonging to a different fleet',
    [handOver({ ...first, fleet: 'other' }, { ...second, fleet: 'other' })],
    second,
    first,
    false,
  ],
])('agrees with the library on hand-overs: %s', (_, handOvers, signer, trusted, isAccepted) => {
  const documents = {
    policy: signPolicy(signer, policyTerms({ issued_at_ms: 0, clusters: [cluster], committee })),
    roster: signRoster(signer, { version: 1, issuedAtMs: 0, notAfterMs: 1, certificates: [], handOvers }),
  };
  const [policy, roster] = [documents.policy, documents.roster].map((document) =>
    Buffer.from(signedMessage.encode(document)),
  );
  const succeeds = (verify: () => unknown): boolean => {
    try {
      verify();
      return true;
    } catch {
      return false;
    }
  };
  expect(succeeds(() => openFleet(Buffer.from(trusted.publicKey), { policy, roster }))).toBe(isAccepted);
  expect(succeeds(() => sameBytes(verifyFleet(trusted.publicKey, documents).authorityKey, signer.publicKey))).toBe(
    isAccepted,
  );
});
