import { copyFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { json, secagg } from '../../test/support/secagg';
import { getInvitedId } from '../invitation-format/invitation-file';
import { findJoinSource } from './join-source';
import { STANDALONE_DIRECTORY, writeNodeSettings } from '../node/node-directory';

const home = process.cwd();
let root: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'secagg-join-'));
  process.chdir(root);
});
afterEach(() => {
  jest.restoreAllMocks();
  process.chdir(home);
  rmSync(root, { recursive: true });
});

it.each(['@berlin.txt', '@berlin.txt --start', '-', '@berlin.txt https://secagg.example'])(
  'reports the missing URL of join %s',
  async (words) =>
    expect(await secagg('join', ...words.split(' '))).toMatchObject({
      status: 2,
      err: expect.stringContaining("the coordinator's URL is missing"),
    }),
);

describe('after a node has joined from its own file, and the file was deleted', () => {
  it.each(['berlin', STANDALONE_DIRECTORY])('finds the node in the directory %s', async (name) => {
    writeNodeSettings(resolve(name), { id: 'berlin' });
    expect((await findJoinSource('@berlin.txt', {}, jest.fn())).joined).toBe(resolve(name));
  });
});

describe("when a node's own file has another name", () => {
  beforeEach(() => json(...'fleet init acme --owners several --models m --nodes berlin,lagos,lima,osaka'.split(' ')));

  function find(file: string) {
    copyFileSync(join('fleet', 'invitations', 'lagos.txt'), file);
    return findJoinSource(`@${file}`, {}, jest.fn());
  }

  it.each(['lagos (1).txt', 'LAGOS.TXT', 'lagos.txt.txt', 'invitation'])('uses the invitation in %s', async (file) => {
    const { token, joined } = await find(file);
    expect([token && getInvitedId(token), joined]).toEqual(['lagos', undefined]);
  });

  it('finds the node after it has joined', async () => {
    writeNodeSettings(resolve('lagos'), { id: 'lagos' });
    expect((await find('lagos (1).txt')).joined).toBe(resolve('lagos'));
  });

  it('names the invited node if SECAGG_ID selects another', async () => {
    jest.replaceProperty(process, 'env', { SECAGG_ID: 'lima' });
    copyFileSync(join('fleet', 'invitations', 'lagos.txt'), 'download.txt');
    const { err } = await secagg('join', 'https://fleet.invalid', '@download.txt');
    expect(err).toContain('no invitation for lima, only for lagos');
  });

  it("does not take another node's line from a shared file", () =>
    expect(find('invitations.txt')).rejects.toThrow('only for lagos'));
});
