/** Tests which rejected certificates still show a member that its epochs have been replaced. */
import { generateIdentityKey } from '@secagg/crypto';
import { type Epoch, type EpochCertificate } from '@secagg/schema';
import { epochMessage } from '@secagg/schema/internal/messages/epoch';
import { MAX_NUMBER_GAP, verifyEpoch } from '../src/core/epoch/verified-epoch';
import { verifyFleet } from '../src/core/fleet/fleet-view';
import { signDocument } from '../src/core/wire/documents';
import { provesReplacement } from '../src/core/member/replacement';
import { type Changes, nextDocuments } from './support/rosters';
import { now, quietFleet, random } from './support/scenario';
import { flip } from './support/tamper';

const fleet = quietFleet(4, 2, 8);
fleet.startEpoch(now);
const { body: epoch, certificate } = fleet.coordinator.state.epoch!;
const ids = fleet.routers.map(({ identity }) => identity.id);
const state = { ...fleet.members[0].state, highestEpoch: 1 };

const createView = (changes: Changes) => verifyFleet(fleet.authority.publicKey, nextDocuments(fleet, changes));

function sign(changes: Partial<Epoch>): EpochCertificate {
  const body = { ...epoch, ...changes };
  const signatures = fleet.members.map(
    ({ identity }) => signDocument(epochMessage, epoch.fleet, body, identity.secretKey).signature,
  );
  return { body: epochMessage.encode(body), signatures };
}

const forge = (count: number, { body, signatures } = certificate): EpochCertificate => ({
  body,
  signatures: signatures.map((signature, i) => (i < count ? flip(signature) : signature)),
});

const changeCertificates = (count: number, change: object): Changes => ({
  certificates: Object.fromEntries(ids.slice(0, count).map((id) => [id, change])),
});

describe.each<[string, (count: number) => Changes]>([
  ['been revoked', (count) => ({ revoke: ids.slice(0, count) })],
  ['expired', (count) => changeCertificates(count, { not_after_ms: now - 1 })],
  ['changed their keys', (count) => changeCertificates(count, { public_key: generateIdentityKey(random).publicKey })],
  [
    'ceased to be candidates',
    (count) => ({ policy: ({ committee }) => ({ committee: { ...committee, candidates: ids.slice(count) } }) }),
  ],
])('when signers have since %s', (_, change) => {
  it('accepts the signatures of t remaining candidates', () => {
    const view = createView(change(2));
    expect(() => verifyEpoch(view, certificate, now)).toThrow(/router-0/);
    expect(provesReplacement({ ...state, view }, certificate, now)).toBe(true);
  });

  it('rejects the signatures of t-1 remaining candidates', () => {
    expect(provesReplacement({ ...state, view: createView(change(3)) }, certificate, now)).toBe(false);
  });
});

it('accepts a certificate with a signer that has left the roster', () => {
  const view = createView({});
  const certificates = new Map([...view.certificates].filter(([id]) => id !== ids[0]));
  expect(provesReplacement({ ...state, view: { ...view, certificates } }, certificate, now)).toBe(true);
});

it('accepts an expired signer under an unchanged roster', () => {
  const view = createView(changeCertificates(1, { not_after_ms: now - 1 }));
  expect(provesReplacement({ ...state, view }, sign({ roster_version: view.roster.version }), now)).toBe(true);
});

it('rejects one forged signature under an unchanged roster', () => {
  expect(provesReplacement(state, forge(1), now)).toBe(false);
});

it.each<[string, EpochCertificate]>([
  ['only t-1 genuine signatures', forge(3)],
  ['a missing signature', { ...certificate, signatures: certificate.signatures.slice(0, 3) }],
  ['a threshold of its own', forge(3, sign({ threshold: 1 }))],
  ['a number that is out of reach', sign({ epoch: (2 + MAX_NUMBER_GAP) as Epoch['epoch'] })],
  ['a past expiry', sign({ not_after_ms: now - 1 })],
])('rejects a certificate with %s', (_, shown) => {
  expect(provesReplacement({ ...state, view: createView({}) }, shown, now)).toBe(false);
});
