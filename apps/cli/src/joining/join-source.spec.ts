import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { findJoinSource } from './join-source';
import { STANDALONE_DIRECTORY, writeNodeSettings } from '../node/node-directory';

describe('after a node has joined from its own file, and the file was deleted', () => {
  const home = process.cwd();
  let root: string;
  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), 'secagg-join-'));
    process.chdir(root);
  });
  afterEach(() => {
    process.chdir(home);
    rmSync(root, { recursive: true });
  });

  it.each(['berlin', STANDALONE_DIRECTORY])('finds the node in the directory %s', async (name) => {
    writeNodeSettings(resolve(name), { id: 'berlin' });
    expect((await findJoinSource('@berlin.txt', {}, jest.fn())).joined).toBe(resolve(name));
  });
});
