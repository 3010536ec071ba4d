import { DurableDisk, type SystemCall } from './power-loss';

const root = '/var/data';
const file = `${root}/a.db`;
const write = (text: string, offset?: number): SystemCall => ({
  kind: 'write',
  path: file,
  offset,
  bytes: Buffer.from(text),
});
const create: SystemCall = { kind: 'create', path: file };
const sync: SystemCall = { kind: 'sync', path: file };
const syncFolder: SystemCall = { kind: 'sync', path: root };

const after = (calls: readonly SystemCall[], existing: Record<string, string> = {}) => {
  const disk = new DurableDisk(
    root,
    new Map(Object.entries(existing).map(([path, text]) => [path, Buffer.from(text)])),
  );
  for (const call of calls) disk.apply(call);
  return {
    left: Object.fromEntries([...disk.afterPowerLoss()].map(([path, bytes]) => [path, bytes.toString()])),
    unsynced: disk.unsynced(),
  };
};

describe('DurableDisk after a power loss', () => {
  it.each<[string, SystemCall[], string]>([
    ['a synced write', [write('new', 0), sync], 'newtext'],
    ['only the writes before the last sync', [write('new', 0), sync, write('NEWER', 0)], 'newtext'],
    ['a synced append', [write('!'), sync], 'oldtext!'],
    ['a synced write past the end of the file', [write('x', 8), sync], 'oldtext\0x'],
    ['a synced truncation', [{ kind: 'truncate', path: file, length: 3 }, sync], 'old'],
    ['the whole file after an unsynced truncation', [{ kind: 'truncate', path: file, length: 3 }], 'oldtext'],
    [
      'synced writes that follow a truncation',
      [{ kind: 'truncate', path: file, length: 0 }, write('b', 1), write('a', 0), sync],
      'ab',
    ],
    [
      'no file outside the root',
      [{ kind: 'write', path: '/var/other', offset: 0, bytes: Buffer.from('x') }],
      'oldtext',
    ],
  ])('keeps %s', (_what, calls, expected) => {
    expect(after(calls, { [file]: 'oldtext' }).left).toEqual({ [file]: expected });
  });

  it('lists the files with unsynced writes', () => {
    expect(after([write('x', 0)], { [file]: 'old' }).unsynced).toEqual([file]);
    expect(after([write('x', 0), sync], { [file]: 'old' }).unsynced).toEqual([]);
  });

  it('loses a new file until its directory is synced', () => {
    expect(after([create, write('x', 0), sync]).left).toEqual({});
    expect(after([create, write('x', 0), sync, syncFolder]).left).toEqual({ [file]: 'x' });
    expect(after([create, write('x', 0), syncFolder]).left).toEqual({ [file]: '' });
  });

  it('loses a new directory until its parent is synced', () => {
    const made: SystemCall[] = [{ kind: 'make-folder', path: root }, create, write('x', 0), sync, syncFolder];
    expect(after(made).left).toEqual({});
    expect(after([...made, { kind: 'sync', path: '/var' }]).left).toEqual({ [file]: 'x' });
  });

  it('does not restore deleted files', () => {
    expect(after([{ kind: 'remove', path: file }], { [file]: 'old' }).left).toEqual({});
  });
});
