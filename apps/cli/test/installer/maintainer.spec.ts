import { cpSync, existsSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { needsLinux } from '@secagg/test-support/platform';
import { readTranscriptFiles as readTree } from '../../src/verification/transcript-files';
import { createDirectory, createFleet, TestMachine } from './test-machine';

const FLEET = '/var/lib/secagg-maintainer/fleet';
const readFleet = (path: string) => new Map([...readTree(path)].filter(([name]) => name !== '.lock'));

needsLinux(describe, 'systemd')('installing the maintainer', () => {
  let original: string;
  let source: string;
  let machine: TestMachine;
  const copySource = (): void => cpSync(original, source, { recursive: true });
  beforeAll(async () => void (original = await createFleet()));
  beforeEach(() => {
    machine = new TestMachine();
    source = createDirectory();
    copySource();
  });

  it('moves every file, and prints the new paths', async () => {
    machine.write(`${FLEET}.installing/from-an-interruption`, '');
    const { paths } = await machine.install('maintainer', [source]);
    expect(readFleet(machine.at(FLEET))).toEqual(readFleet(original));
    expect([existsSync(source), machine.getMode(FLEET), [...machine.running]]).toEqual([
      false,
      '700',
      ['secagg-maintainer.service'],
    ]);
    expect(paths).toEqual({
      fleet: FLEET,
      invitations: `${FLEET}/invitations`,
      coordinator_files: `${FLEET}/parties/coordinator`,
    });
  });

  it("gives every file to the maintainer's user alone", async () => {
    await machine.install('maintainer', [source]);
    const paths = machine.files.list(machine.at(FLEET)).map((file) => file.slice(machine.root.length));
    expect(new Set(paths.map((path) => `${machine.getOwner(path)} ${machine.getMode(path)}`))).toEqual(
      new Set(['600', '700'].map((mode) => `secagg-maintainer:secagg-maintainer ${mode}`)),
    );
  });

  it('retains the source if the copy is corrupted', async () => {
    const key = `${FLEET}.installing/authority.key`;
    machine.actAs = (account, act) =>
      machine.files.actAs(account, () => {
        if (machine.has(key)) machine.write(key, 'corrupted');
        return act();
      });
    await expect(machine.install('maintainer', [source])).rejects.toThrow('the copy of authority.key differs');
    expect([readFleet(source), machine.has(FLEET)]).toEqual([readFleet(original), false]);
  });

  it('warns if the running maintainer cannot use the coordinator', async () => {
    machine.write('/run/secagg-maintainer/pass.json', JSON.stringify({ endedAtMs: Date.now(), error: 'unknown CA' }));
    expect((await machine.install('maintainer', [source])).warnings).toEqual([expect.stringContaining('unknown CA')]);
  });

  it('stops a failing maintainer before a restore', async () => {
    machine.running.add('secagg-maintainer.service');
    await machine.install('maintainer', [source], { start: false });
    expect([machine.has(FLEET), machine.running.size]).toEqual([true, 0]);
  });

  it.each([
    ['has no authority.key', () => rmSync(join(source, 'authority.key'))],
    ['has no roster.cbor', () => rmSync(join(source, 'roster.cbor'))],
    ["is a service's database", () => writeFileSync(join(source, 'parties/coordinator/coordinator.db'), '')],
    ['neither a file nor a directory', () => symlinkSync(__filename, join(source, 'link'))],
    ['is a link or a file', () => symlinkSync(source, (source = `${source}-link`))],
  ])('rejects a source with "%s"', async (text, change) => {
    change();
    await machine.expectRejected(text, 'maintainer', [`${source}/`]);
    expect(existsSync(join(source, 'fleet.json'))).toBe(true);
  });

  describe('again', () => {
    beforeEach(() => machine.install('maintainer', [source]));

    it('accepts the moved source, the new path or no argument', async () => {
      const before = machine.listFiles();
      for (const args of [[source], [machine.at(FLEET)], []]) await machine.install('maintainer', args);
      expect(machine.listFiles()).toEqual(before);
    });

    it('finishes an interrupted deletion of the source', async () => {
      copySource();
      rmSync(join(source, 'fleet.json'));
      await machine.install('maintainer', [source]);
      expect(existsSync(source)).toBe(false);
    });

    it('rejects a key that root has copied there', async () => {
      machine.run(['chown', 'root:root', `${FLEET}/authority.key`]);
      await machine.expectRejected('run chown -R secagg-maintainer:secagg-maintainer', 'maintainer');
    });

    it('rejects another fleet', async () =>
      machine.expectRejected('another fleet', 'maintainer', [await createFleet()]));

    it('retains a source that has a file of its own', async () => {
      copySource();
      writeFileSync(join(source, 'notes.txt'), 'notes');
      await machine.expectRejected('notes.txt differs', 'maintainer', [source]);
      expect(readFileSync(join(source, 'notes.txt'), 'utf8')).toBe('notes');
    });
  });
});
