import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { needsLinux, removeDirectory } from '@secagg/test-support/platform';
import { recordPass } from '../authority/maintainer/pass-record';
import { PRESENCE_FILE, withPresence } from '../authority/maintainer/presence';
import { readShipped } from '../system/layout';
import { checkMaintainer } from './local-units';

const UNIT = 'secagg-maintainer.service';

needsLinux(describe, 'systemd')('the installed maintainer', () => {
  const shipped = readShipped(`systemd/${UNIT}`);
  let root: string;
  let fleet: string;
  let runtime: string;

  const check = (state?: string, directory = fleet): string[] =>
    checkMaintainer(root, directory, { [UNIT]: state }).map(({ reason, detail }) => `${reason}: ${detail}`);
  const installUnit = (text: string): void => writeFileSync(join(root, 'etc/systemd/system', UNIT), text);
  const finishPass = (error?: string): void => recordPass({ RUNTIME_DIRECTORY: runtime }, error);

  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), 'secagg-units-'));
    fleet = join(root, 'var/lib/secagg-maintainer/fleet');
    runtime = join(root, 'run', String(/^RuntimeDirectory=(.*)/m.exec(shipped)?.[1]));
    for (const path of [fleet, runtime, join(root, 'etc/systemd/system')]) mkdirSync(path, { recursive: true });
    installUnit(shipped);
  });
  afterEach(() => {
    jest.useRealTimers();
    removeDirectory(root);
  });

  it.each(['inactive', 'failed', 'deactivating'])('is stopped if its unit is %s', (state) =>
    expect(check(state)).toEqual([expect.stringMatching(/^maintainer_stopped/)]),
  );

  it('is failing while systemd waits to restart it', () =>
    expect(check('activating')).toEqual([expect.stringMatching(/^maintainer_failing.*has exited/)]));

  it('is failing if its unit is active, but no process has the lock', () => {
    for (const name of ['authority.key', PRESENCE_FILE]) writeFileSync(join(fleet, name), '');
    expect(check('active')).toEqual([expect.stringMatching(/^maintainer_failing.*keeps exiting/)]);
  });

  it('is failing until the process with the lock has finished a pass', () =>
    withPresence({ at: (name: string) => join(fleet, name) } as never, console as never, async () => {
      writeFileSync(join(fleet, 'authority.key'), '');
      expect(check('active')).toEqual([expect.stringMatching(/^maintainer_failing.*keeps exiting/)]);
      installUnit(shipped.replace(/^RuntimeDirectory.*\n/gm, ''));
      expect(check('active')).toEqual([]);
      installUnit(shipped);
      finishPass();
      expect(check('active')).toEqual([]);
    }));

  it('is failing until a pass succeeds again', () => {
    expect(check('active')).toEqual([]);
    finishPass('the disk is full');
    expect(check('active')).toEqual([expect.stringMatching(/^maintainer_failing.*the disk is full/)]);
    finishPass();
    expect(check('active')).toEqual([]);
  });

  it('is failing if it has finished no pass for ten minutes', () => {
    finishPass();
    jest.useFakeTimers({ now: Date.now() + 601_000 });
    expect(check('active')).toEqual([expect.stringMatching(/^maintainer_failing.*no pass since/)]);
  });

  describe('when it is stopped, and the user has selected a directory', () => {
    beforeEach(() => rmSync(runtime, { recursive: true }));

    it('is reported for a link to its directory', () => {
      symlinkSync(fleet, join(root, 'link'));
      expect(check(undefined, join(root, 'link'))).toEqual([expect.stringMatching(/^maintainer_stopped/)]);
    });

    it('is not reported for another directory', () => expect(check(undefined, dirname(fleet))).toEqual([]));

    it('is not reported if its unit has no runtime directory', () => {
      installUnit(shipped.replace(/^RuntimeDirectory.*\n/gm, ''));
      expect(check()).toEqual([]);
    });
  });
});
