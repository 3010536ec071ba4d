/** Tests the fleet directory with concurrent commands, interrupted commands and stray files. */
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { needsProgram } from '@secagg/test-support/platform';
import { identityPublicKey } from '@secagg/crypto/internal/identity';
import { verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { lockedBy } from '@secagg/test-support/lock';
import { json, secagg } from '../../test/support/secagg';
import { FleetDirectory } from './fleet-directory';
import { mergePublished } from '../authority/publishing/published-fleet';

let folder: string;
const at = (...names: string[]) => join(folder, 'fleet', ...names);
const fleet = (...args: string[]) => json('fleet', ...args, '--dir', at());
beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'secagg-folder-'));
  await fleet('init', 'demo', '--cluster', 'eu', '--models', 'm');
  await fleet('issue', 'router-0', '--roles', 'router');
  await fleet('issue', 'router-1', '--roles', 'router');
  await fleet('roster');
});
afterEach(() => rmSync(folder, { recursive: true }));

const files = () =>
  readdirSync(at(), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && !entry.name.startsWith('.lock'))
    .map(({ parentPath, name }) => [join(parentPath, name), readFileSync(join(parentPath, name), 'hex')]);

it.each([
  ['issue', ['issue', 'router-2', '--roles', 'router']],
  ['roster', ['roster', '--revoke', 'router-0']],
  ['policy', ['policy', '--committee', '4']],
  ['renew', ['renew', '--no-publish']],
  ['hand-over', ['hand-over', '--out', 'signed.json']],
  ['freshness sign', ['freshness', 'sign']],
  ['freshness lend', ['freshness', 'lend']],
])('makes %s wait while another command holds the lock', async (name, args) => {
  const own = args.map((each) => (each.endsWith('.json') ? join(folder, each) : each));
  const before = files();
  const unlock = await lockedBy(at('.lock'));
  let isOver = false;
  const done = fleet(...own).finally(() => (isOver = true));
  await new Promise((later) => setTimeout(later, 200));
  expect({ name, isOver, files: files() }).toEqual({ name, isOver: false, files: before });
  await unlock();
  await done;
  expect(files()).not.toEqual(before);
});

it('revokes a router despite stray files and an incomplete party', async () => {
  writeFileSync(at('parties', '.DS_Store'), '');
  mkdirSync(at('parties', 'next'));
  writeFileSync(at('parties', 'next', 'identity.key'), new Uint8Array(32).fill(7), { mode: 0o600 });
  expect(await fleet('roster', '--revoke', 'router-0')).toMatchObject({ certificates: 2, revoked: 1 });
  // The repeated command reuses the key that it generated.
  await fleet('issue', 'next', '--roles', 'router');
  const issued = new FleetDirectory(at()).certificates().find(({ certificate }) => certificate.id === 'next');
  expect(issued?.certificate.public_key).toEqual(identityPublicKey(new Uint8Array(32).fill(7)));
});

it('generates a new key for a party that rejoins after revocation', async () => {
  const key = readFileSync(at('parties/router-0/identity.key'));
  await fleet('roster', '--revoke', 'router-0');
  await fleet('issue', 'router-0', '--roles', 'router');
  expect(readFileSync(at('parties/router-0/identity.key'))).not.toEqual(key);
});

it('recovers from an init that was interrupted after writing the key', async () => {
  mkdirSync(join(folder, 'second'));
  writeFileSync(join(folder, 'second/authority.key'), new Uint8Array(32).fill(1), { mode: 0o600 });
  await json('fleet', 'init', 'demo', '--cluster', 'eu', '--models', 'm', '--dir', join(folder, 'second'));
  await json('fleet', 'roster', '--dir', join(folder, 'second'));
});

it('rejects a roster that drops an unrevoked party', async () => {
  renameSync(at('parties/router-1'), join(folder, 'elsewhere'));
  const { status, err } = await secagg('fleet', 'roster', '--revoke', 'router-0', '--dir', at());
  expect({ status, err }).toEqual({
    status: 1,
    err: expect.stringMatching(/router-1: on the roster but missing from/),
  });
  expect(new FleetDirectory(at()).record().revoked_serials).toEqual([]);
  // The certificate on the roster is enough to revoke the party.
  expect(await fleet('roster', '--revoke', 'router-1')).toMatchObject({ certificates: 1, revoked: 1 });
});

it("merges another copy's documents correctly after a crash at any write", async () => {
  const [theirs, mine] = [join(folder, 'theirs'), join(folder, 'mine')];
  for (const copy of [theirs, mine]) cpSync(at(), copy, { recursive: true });
  // Both copies issue the same serial number. One certificate is revoked locally, and the other is published.
  await json('fleet', 'issue', 'router-2', '--roles', 'router', '--dir', mine);
  await json('fleet', 'roster', '--dir', mine);
  await json('fleet', 'roster', '--revoke', 'router-2', '--dir', mine);
  await json('fleet', 'issue', 'router-3', '--roles', 'router', '--dir', theirs);
  for (let version = 0; version < 3; version++) await json('fleet', 'roster', '--dir', theirs);
  const there = new FleetDirectory(theirs);
  const published = verifyFleet(there.publicKey(), there.documents());
  const serialOf = (of: FleetDirectory, id: string) =>
    of.certificates().find(({ certificate }) => certificate.id === id)?.certificate.serial as number;

  for (let writes = 0, isKilled = true; isKilled; writes++) {
    const copy = join(folder, `killed-${writes}`);
    cpSync(mine, copy, { recursive: true });
    const killed = new FleetDirectory(copy);
    let left = writes;
    for (const name of ['writeRecord', 'writeParty', 'writeDocument'] as const) {
      const write = killed[name].bind(killed) as (...args: unknown[]) => unknown;
      Object.assign(killed, {
        [name]: (...args: unknown[]) => {
          if (left-- === 0) throw new Error('killed');
          return write(...args);
        },
      });
    }
    isKilled = false;
    try {
      mergePublished(killed, published, jest.fn());
    } catch (error) {
      expect(String(error)).toContain('killed');
      isKilled = true;
    }
    const after = new FleetDirectory(copy);
    mergePublished(after, published, jest.fn());
    const revoked = after.record().revoked_serials;
    expect({ writes, others: revoked.includes(serialOf(after, 'router-3')) }).toEqual({ writes, others: false });
    expect({ writes, own: revoked.includes(serialOf(after, 'router-2')) }).toEqual({ writes, own: true });
  }
});

needsProgram(it, 'git')('keeps secrets out of git', () => {
  const git = (...args: string[]) => execFileSync('git', args, { cwd: folder, encoding: 'utf8' });
  git('init', '--quiet');
  git('add', '.');
  const tracked = git('ls-files').trim().split('\n');
  expect(tracked).toContain('fleet/roster.cbor');
  expect(tracked.filter((name) => /\.key$|fleet\.json$/.test(name))).toEqual([]);
});

it('suggests another directory for a second fleet', async () => {
  const { err } = await secagg('fleet', 'init', 'second', '--cluster', 'eu', '--models', 'm', '--dir', at());
  expect(err).toMatch(/already contains a fleet authority; .*another directory with --dir/);
});
