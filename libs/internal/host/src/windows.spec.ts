/** Emulates two file system behaviours of Node.js on Windows. These tests do not replace a run on Windows itself. */
import fs, { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createDataDirectory, ensurePrivateDatabase, readKeyFile, syncPath } from './key-file';

describe('on Windows', () => {
  const { platform } = process;
  let directory: string;
  let path: string;

  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'secagg-windows-'));
    path = join(directory, 'file');
    writeFileSync(path, Uint8Array.of(1, 2));
    // Windows reports this mode for every writable file.
    chmodSync(path, 0o666);
    Object.defineProperty(process, 'platform', { value: 'win32' });
    // Windows can flush only a handle that is open for writing. An empty write fails on any other handle.
    jest.spyOn(fs, 'fsyncSync').mockImplementation((descriptor) => void fs.writeSync(descriptor, ''));
  });
  afterEach(() => {
    Object.defineProperty(process, 'platform', { value: platform });
    jest.restoreAllMocks();
    rmSync(directory, { recursive: true });
  });

  it('syncs a file through a writable handle', () => {
    syncPath(path);
    expect(fs.fsyncSync).toHaveBeenCalledTimes(1);
  });

  it('creates a data directory without syncing it', () => {
    createDataDirectory('dataDir', join(directory, 'a/b'));
    expect(fs.fsyncSync).not.toHaveBeenCalled();
  });

  it('reads a key file with mode 0666', () => {
    expect(readKeyFile('key', path)).toEqual(Uint8Array.of(1, 2));
  });

  it('accepts a database with mode 0666', () => {
    expect(() => ensurePrivateDatabase(path)).not.toThrow();
  });
});
