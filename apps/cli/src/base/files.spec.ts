/** Tests files left by an interrupted command or a full disk, and files that root creates for a service. */
import { chownSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expectMode, needsPosix } from '@secagg/test-support/platform';
import { readLogins } from '@secagg/host/public-files';
import { type PartyId } from '@secagg/schema';
import { lockedBy } from '@secagg/test-support/lock';
import { json, secagg } from '../../test/support/secagg';
import { partyKey } from '../node/party-key';
import { checkOutputFile, replaceFile, replaceSecret, writeSecret } from './files';

let folder: string;
beforeEach(() => (folder = mkdtempSync(join(tmpdir(), 'secagg-files-'))));
afterEach(() => rmSync(folder, { recursive: true }));

it('replaces a file even if a temporary file was left behind', () => {
  const path = join(folder, 'router-node.json');
  writeFileSync(path, 'old', { mode: 0o600 });
  writeFileSync(`${path}.new`, 'half', { mode: 0o644 });
  replaceSecret(path, Buffer.from('new'));
  expect(readFileSync(path, 'utf8')).toBe('new');
  expectMode(path, 0o600);
  expect(readdirSync(folder)).toEqual(['router-node.json']);
});

it.each(['store.key', 'identity.key'])('regenerates an empty %s', async (name) => {
  writeFileSync(join(folder, name), '', { mode: 0o600 });
  const key = await partyKey(folder, 'router-0' as PartyId);
  expect(await partyKey(folder, 'router-0' as PartyId)).toEqual(key);
});

it('loses no login when commands change the file concurrently', async () => {
  const file = join(folder, 'logins');
  const names = () => readLogins('--file', file).map(({ name }) => name);
  await json('login', 'add', 'alice', '--file', file);
  const unlock = await lockedBy(join(folder, '.lock'));
  const removed = json('login', 'remove', 'alice', '--file', file);
  const added = json('login', 'add', 'bob', '--file', file);
  await new Promise((later) => setTimeout(later, 100));
  expect(names()).toEqual(['alice']);
  await unlock();
  await Promise.all([removed, added]);
  expect(names()).toEqual(['bob']);
});

it('never overwrites an existing secret', () => {
  writeSecret(join(folder, 'a.key'), Buffer.from('a'));
  expect(() => writeSecret(join(folder, 'a.key'), Buffer.from('b'))).toThrow('already exists');
  expect(readFileSync(join(folder, 'a.key'), 'utf8')).toBe('a');
});

describe('when a path is of the wrong kind', () => {
  const run = (line: string) => secagg(...line.split(' ').map((word) => word.replace(/^\./, folder)));
  beforeEach(() => {
    mkdirSync(join(folder, 'dir'));
    writeFileSync(join(folder, 'file'), 'text');
  });

  it.each([
    ['identity show ./dir', 78, '/dir cannot be read: EISDIR (expected a file'],
    ['identity next ./dir', 74, '/dir is a directory'],
    ['restore ./dir ./new', 74, '/dir is a directory'],
    ['login add bob --file ./dir', 74, '/dir is a directory'],
    ['audit ./dir --authority ./dir', 74, '/dir is a directory'],
    ['audit ./file', 74, '/file is not a directory'],
    ['fleet init acme --models m --dir ./file', 74, '/file is not a directory'],
    ['restore ./file ./file/data', 74, '/file/data is a file instead of a directory'],
  ])('explains the failure of %s', async (line, status, text) => {
    const result = await run(line);
    expect(result.status).toBe(status);
    expect(result.err.replaceAll('\\', '/')).toContain(text);
  });

  it("does not rotate the authority's key", async () => {
    await run('fleet init acme --owners one --models m --nodes a,b,c --dir ./fleet');
    const before = readFileSync(join(folder, 'fleet/authority.pub'));
    expect((await run('fleet hand-over --dir ./fleet --out ./dir')).status).toBe(74);
    expect(readFileSync(join(folder, 'fleet/authority.pub'))).toEqual(before);
  });
});

const asRoot = process.getuid?.() === 0 ? it : it.skip;

asRoot("gives files created by root to the directory's owner", () => {
  mkdirSync(join(folder, 'service'));
  chownSync(join(folder, 'service'), 1234, 1235);
  const path = join(folder, 'service/new/inner/file');
  replaceFile(path, Buffer.from('x'));
  for (const made of [path, join(folder, 'service/new'), join(folder, 'service/new/inner')])
    expect(statSync(made)).toMatchObject({ uid: 1234, gid: 1235 });
});

// Only the check runs here, because a write would replace the machine's device.
needsPosix(it, 'devices').each(['/dev/stdout', '/dev/../dev/stderr', '/dev/fd/999', '/proc/self/fd/999'])(
  'rejects %s as an output, wherever it leads',
  (path) => expect(() => checkOutputFile(path)).toThrow('a stream or a device'),
);
