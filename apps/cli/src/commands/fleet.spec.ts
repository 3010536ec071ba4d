/** Tests the authority's commands that need no coordinator. */
import { copyFileSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expectMode, needsPosix } from '@secagg/test-support/platform';
import { verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { signDocument } from '@secagg/protocol/internal/core/wire/documents';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { policyMessage } from '@secagg/schema/internal/messages/fleet';
import { claimUnreachableUrl } from '@secagg/test-support/ports';
import { json, secagg } from '../../test/support/secagg';
import { FleetDirectory } from '../fleet-directory/fleet-directory';

let folder: string;
beforeEach(() => (folder = mkdtempSync(join(tmpdir(), 'secagg-cli-'))));
afterEach(() => rmSync(folder, { recursive: true }));

const routers = (count: number) => Array.from({ length: count }, (_, i) => `router-${i}`).join(',');

describe('fleet', () => {
  const at = (...names: string[]) => join(folder, 'fleet', ...names);
  const dir = () => ['--dir', at()];
  const fleetOf = () => {
    const key = new Uint8Array(Buffer.from(readFileSync(at('authority.pub'), 'utf8').trim(), 'hex'));
    const [policy, roster] = ['policy', 'roster'].map((name) =>
      signedMessage.decode(new Uint8Array(readFileSync(at(`${name}.cbor`)))),
    );
    return verifyFleet(key, { policy, roster });
  };

  it('produces verifiable documents through offline creation, changes and revocation', async () => {
    await json(...'fleet init acme --cluster eu --models m --dev --committee 1 --threshold 1'.split(' '), ...dir());
    await json('fleet', 'issue', 'router-0', '--roles', 'router,committee', ...dir());
    const own = await json('identity', 'create', join(folder, 'own.key'));
    await json('fleet', 'issue', 'router-1', '--roles', 'router', '--public-key', String(own.public_key), ...dir());
    await json('fleet', 'roster', ...dir());
    const before = fleetOf();
    expect([...before.certificates.keys()]).toEqual(['router-0', 'router-1']);
    expect(Buffer.from(before.certificates.get('router-1' as never)?.public_key ?? []).toString('hex')).toBe(
      own.public_key,
    );
    expect(existsSync(at('parties', 'router-1', 'identity.key'))).toBe(false);

    await json('fleet', 'policy', '--cluster', 'eu', '--min-participants', '6', ...dir());
    await json('fleet', 'policy', '--cluster', 'us', '--unit', 'router', '--unsafe-no-noise', ...dir());
    await json('fleet', 'roster', '--revoke', 'router-1', ...dir());
    const after = fleetOf();
    expect(after.policy.version).toBe(3);
    expect(after.roster.version).toBe(2);
    expect(
      after.policy.clusters.map(({ min_participants_per_group, unsafe_no_noise }) => [
        min_participants_per_group,
        unsafe_no_noise,
      ]),
    ).toEqual([
      [6, false],
      [4, true],
    ]);
    expect(after.policy.clusters.map(({ min_assumed_colluders }) => min_assumed_colluders)).toEqual([1, 1]);
    expect(after.policy.clusters[0].max_round_rho_units).toBe(before.policy.clusters[0].max_round_rho_units);
    expect([...after.revoked]).toEqual([after.certificates.get('router-1' as never)?.serial]);
  });

  it('reissues a certificate only after revocation, with a new serial number', async () => {
    await json(...'fleet init acme --cluster eu --models m --committee 1 --threshold 1'.split(' '), ...dir());
    await json('fleet', 'issue', 'op', '--roles', 'operator', '--public-key', 'ab'.repeat(32), ...dir());
    expect((await secagg('fleet', 'issue', 'op', '--roles', 'operator', ...dir())).status).toBe(1);
    await json('fleet', 'roster', '--revoke', 'op', ...dir());
    expect(
      await json('fleet', 'issue', 'op', '--roles', 'operator', '--public-key', 'cd'.repeat(32), ...dir()),
    ).toMatchObject({ serial: 2 });
    await json('fleet', 'roster', ...dir());
    expect([...fleetOf().revoked]).toEqual([1]);
  });

  needsPosix(it, 'file modes')('makes private keys readable only by their owner', async () => {
    await json('fleet', 'init', 'acme', '--cluster', 'eu', '--models', 'm', ...dir());
    await json('fleet', 'issue', 'router-0', '--roles', 'router', ...dir());
    for (const path of [at('authority.key'), at('parties', 'router-0', 'identity.key')]) {
      expectMode(path, 0o600);
      expect(readFileSync(path)).toHaveLength(32);
    }
    writeFileSync(join(folder, 'open.key'), new Uint8Array(32).fill(1), { mode: 0o644 });
    expect((await secagg('identity', 'show', join(folder, 'open.key'))).err).toContain('600');
  });

  it('seals a private key for one party and one store key', async () => {
    const [key, storeKey, other] = ['own.key', 'store.key', 'other.key'].map((name) => join(folder, name));
    for (const [path, byte] of [
      [storeKey, 1],
      [other, 2],
    ] as const)
      writeFileSync(path, new Uint8Array(32).fill(byte), { mode: 0o600 });
    const made = await json('identity', 'create', key);
    const clear = readFileSync(key);
    expect(await json('identity', 'seal', key, '--id', 'router-1', '--store-key', storeKey)).toEqual({
      file: key,
      public_key: made.public_key,
      sealed: true,
    });
    expect(readFileSync(key).includes(clear)).toBe(false);
    expectMode(key, 0o600);
    expect(await json('identity', 'show', key, '--id', 'router-1', '--store-key', storeKey)).toEqual({
      public_key: made.public_key,
      sealed: true,
    });
    expect((await secagg('identity', 'show', key, '--id', 'router-1', '--store-key', other)).err).toContain(
      'cannot_open',
    );
    expect((await secagg('identity', 'show', key, '--id', 'router-2', '--store-key', storeKey)).err).toContain(
      'cannot_open',
    );

    const change = () => secagg('identity', 'change-store-key', storeKey);
    expect((await change()).status).toBe(0);
    expect(readFileSync(`${storeKey}.previous`)).toEqual(Buffer.alloc(32, 1));
    expect(readFileSync(storeKey)).not.toEqual(Buffer.alloc(32, 1));
    expectMode(storeKey, 0o600);
    expect((await change()).err).toContain('delete the previous key when its log reports that this is safe');
    await json('identity', 'seal', key, '--id', 'router-1', '--store-key', storeKey);
    rmSync(`${storeKey}.previous`);
    expect(await json('identity', 'show', key, '--id', 'router-1', '--store-key', storeKey)).toMatchObject({
      public_key: made.public_key,
    });
    // Simulate a crash between the two steps, which leaves the current key in both files.
    copyFileSync(storeKey, `${storeKey}.previous`);
    expect((await change()).status).toBe(0);

    const sealed = join(folder, 'sealed.key');
    const second = await json('identity', 'create', sealed, '--id', 'router-2', '--store-key', storeKey);
    expect(await json('identity', 'show', sealed, '--id', 'router-2', '--store-key', storeKey)).toEqual({
      public_key: second.public_key,
      sealed: true,
    });
  });

  it.each([
    ['an invalid committee', ['--committee', '3', '--threshold', '3'], 'policy'],
    ['a name with invalid characters', [], 'invalid'],
    ['no models', [], 'needs --models'],
  ])('rejects %s', async (name, options, complaint) => {
    const models = name === 'no models' ? [] : ['--models', 'm'];
    const { status, err } = await secagg(
      'fleet',
      'init',
      name.startsWith('a name') ? 'Acme 1' : 'acme',
      ...models,
      ...options,
      ...dir(),
    );
    expect(status).toBe(name === 'no models' ? 2 : 1);
    expect(err).toContain(complaint);
    expect(existsSync(at())).toBe(false);
  });

  it('warns about assuming no colluders and rejects assuming only colluders', async () => {
    const made = await json('fleet', 'init', 'acme', '--cluster', 'eu', '--models', 'm', ...dir());
    expect(made).not.toHaveProperty('warnings');
    expect((await json('fleet', 'policy', '--cluster', 'eu', '--assumed-colluders', '0', ...dir())).warnings).toEqual([
      expect.stringContaining('collude'),
    ]);
    const refused = await secagg(
      'fleet',
      'policy',
      '--cluster',
      'us',
      '--unit',
      'router',
      '--min-participants',
      '1',
      ...dir(),
    );
    expect(refused).toMatchObject({ status: 1, err: expect.stringContaining('--assumed-colluders') as string });
  });

  it('counts corrupt committee members as colluders if they may be routers', async () => {
    const terms = () => {
      const { min_participants_per_group: least, min_assumed_colluders: colluders } = fleetOf().policy.clusters[0];
      return { least, colluders };
    };
    const committee = ['--committee', '7', '--threshold', '3'];
    const made = await json('fleet', 'init', 'acme', '--cluster', 'eu', '--models', 'm', ...committee, ...dir());
    await json('fleet', 'roster', ...dir());
    expect(terms()).toEqual({ least: 6, colluders: 3 });
    expect(made.colluders).toContain('2 corrupt committee members');
    // Changing the committee updates every cluster's assumption, but preserves the number of other colluders.
    await json('fleet', 'policy', '--committee', '10', '--threshold', '4', '--candidates', routers(10), ...dir());
    expect(terms()).toEqual({ least: 6, colluders: 4 });
    const refused = await secagg('fleet', 'policy', '--cluster', 'eu', '--assumed-colluders', '3', ...dir());
    expect(refused).toMatchObject({ status: 1, err: expect.stringContaining('3 corrupt committee members') as string });
    // If no cluster member is a candidate, only the operator's assumption counts.
    const separate = await json('fleet', 'policy', '--cluster', 'eu', '--members', 'a,b,c,d,e,f', ...dir());
    expect(terms()).toEqual({ least: 6, colluders: 1 });
    expect(separate.colluders).toContain('no committee candidate is a router of the cluster');
  });

  it('does not publish a policy whose rounds every party would reject', async () => {
    await json(...'fleet init acme --cluster eu --models m --committee 7 --threshold 3'.split(' '), ...dir());
    await json('fleet', 'roster', ...dir());
    const authority = new FleetDirectory(at()).authority();
    const terms = policyMessage.decode(new FleetDirectory(at()).document('policy')?.body as Uint8Array);
    // Simulate a policy from a release that did not count corrupt candidates.
    const clusters = terms.clusters.map((cluster) => ({ ...cluster, min_assumed_colluders: 1 }));
    const old = signDocument(policyMessage, terms.fleet, { ...terms, clusters }, authority.secretKey);
    writeFileSync(at('policy.cbor'), signedMessage.encode(old));
    const { status, err } = await secagg('fleet', 'publish', await claimUnreachableUrl(), ...dir());
    expect(status).toBe(1);
    expect(err).toContain('2 corrupt committee candidates may be among its routers');
  });

  it('sets, preserves and clears the quarantine length', async () => {
    await json('fleet', 'init', 'acme', '--cluster', 'eu', '--models', 'm', ...dir());
    await json('fleet', 'roster', ...dir());
    const terms = () => fleetOf().policy.clusters[0];
    expect(terms()).not.toHaveProperty('quarantine_rounds');
    await json('fleet', 'policy', '--cluster', 'eu', '--quarantine-rounds', '20', ...dir());
    expect(terms().quarantine_rounds).toBe(20);
    await json('fleet', 'policy', '--cluster', 'eu', '--min-participants', '6', ...dir());
    expect(terms()).toMatchObject({ quarantine_rounds: 20, min_participants_per_group: 6 });
    await json('fleet', 'policy', '--cluster', 'eu', '--quarantine-rounds', '0', ...dir());
    expect(terms()).not.toHaveProperty('quarantine_rounds');
    expect(await secagg('fleet', 'policy', '--cluster', 'eu', '--quarantine-rounds', '10001', ...dir())).toMatchObject({
      status: 1,
      err: expect.stringContaining('quarantine_rounds') as string,
    });
  });

  it('does not overwrite an existing authority', async () => {
    await json('fleet', 'init', 'acme', '--cluster', 'eu', '--models', 'm', ...dir());
    const key = readFileSync(at('authority.key'));
    expect((await secagg('fleet', 'init', 'acme', '--cluster', 'eu', '--models', 'm', ...dir())).status).toBe(1);
    expect(readFileSync(at('authority.key'))).toEqual(key);
  });
});
