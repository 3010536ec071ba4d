import { randomBytes } from 'node:crypto';
import { createClusterHash, type PartyId, type Signed } from '@secagg/schema';
import { decodeCanonical, encodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import { rosterMessage } from '@secagg/schema/internal/messages/fleet';
import { signDocument } from '../wire/documents';
import { evolveFleet, restoreView, storedView } from './update-fleet';
import { namedView } from './view-of-round';
import { clusterTerms, createAuthority, issueCertificate, policyTerms, signPolicy, signRoster } from './authority';
import { verifyFleet } from './fleet-view';

const authority = createAuthority('fleet', (length) => new Uint8Array(randomBytes(length)));
const nowMs = 1_800_000_000_000;
const documents = (version: number) => ({
  policy: signPolicy(
    authority,
    policyTerms({
      version,
      issued_at_ms: nowMs,
      clusters: [
        clusterTerms(createClusterHash('a', 'b'), {
          min_participants_per_group: 1,
          max_round_rho_units: 1,
          budget_rho_units: 1,
        }),
      ],
      committee: { size: 1, threshold: 1, candidates: ['router-0' as PartyId] },
    }),
  ),
  roster: signRoster(authority, { version: 1, issuedAtMs: nowMs, notAfterMs: nowMs + 1, certificates: [] }),
});

describe('stored fleet documents', () => {
  it('restores earlier versions for rounds in progress', () => {
    let view = verifyFleet(authority.publicKey, documents(1));
    for (const version of [2, 3]) view = evolveFleet(view, { type: 'fleet-updated', documents: documents(version) });
    const restored = restoreView(
      authority.publicKey,
      decodeCanonical(encodeCanonical(storedView(view))) as ReturnType<typeof storedView>,
    );
    expect(restored).toEqual(view);
    expect(
      [1, 2, 3, 4].map(
        (version) => namedView(restored, { policy_version: version, roster_version: 1 })?.policy.version,
      ),
    ).toEqual([1, 2, 3, undefined]);
  });

  it.each([
    [312, 32],
    [2001, 4],
  ])('retains views of a fleet with %i certificates through %i updates', (certificates, changes) => {
    const crowd = new Map(Array.from({ length: certificates }, (_, i) => [`router-${i}`, undefined])) as never;
    let view = verifyFleet(authority.publicKey, documents(1));
    for (let version = 2; version < 40; version++)
      view = evolveFleet({ ...view, certificates: crowd }, { type: 'fleet-updated', documents: documents(version) });
    expect(storedView(view)).toHaveLength(changes + 1);
  });

  it('caches verification only for identical bytes', () => {
    const given = documents(1);
    const view = verifyFleet(authority.publicKey, given);
    expect(verifyFleet(authority.publicKey, documents(1))).toBe(view);
    given.roster.signature[0] ^= 1;
    expect(() => verifyFleet(authority.publicKey, given)).toThrow(expect.objectContaining({ code: 'bad_signature' }));
    expect(view.documents).toEqual(documents(1));
  });

  it('reuses a verified certificate across rosters only if its bytes match', () => {
    const issue = (id: string, serial: number) =>
      issueCertificate(authority, {
        id,
        roles: ['router'],
        publicKey: authority.publicKey,
        organisation: 'one',
        serial,
        notBeforeMs: nowMs,
        notAfterMs: nowMs + 1,
      });
    const withRoster = (version: number, certificates: Signed[]) => ({
      ...documents(1),
      roster: signRoster(authority, { version, issuedAtMs: nowMs, notAfterMs: nowMs + 1, certificates }),
    });
    const [one, two] = [issue('one', 1), issue('two', 2)];
    const before = verifyFleet(authority.publicKey, withRoster(2, [one]));
    const after = verifyFleet(authority.publicKey, withRoster(3, [one, two]));
    expect([...after.certificates.keys()]).toEqual(['one', 'two']);
    expect(after.certificates.get('one' as PartyId)).toBe(before.certificates.get('one' as PartyId));
    // The roster is validly signed, but contains a certificate that the authority did not sign.
    const forged = { body: issue('one', 3).body, signature: one.signature };
    const { body } = withRoster(4, []).roster;
    const roster = signDocument(
      rosterMessage,
      'fleet',
      { ...rosterMessage.decode(body), certificates: [forged] },
      authority.secretKey,
    );
    expect(() => verifyFleet(authority.publicKey, { ...documents(1), roster })).toThrow(
      expect.objectContaining({ code: 'bad_signature' }),
    );
  });

  it('rejects documents signed by another authority', () => {
    const other = createAuthority('fleet', (length) => new Uint8Array(randomBytes(length)));
    expect(() => restoreView(other.publicKey, [documents(1)])).toThrow(
      expect.objectContaining({ code: 'bad_signature' }),
    );
  });
});
