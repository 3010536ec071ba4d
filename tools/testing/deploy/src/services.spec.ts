/** Validates the systemd units with the real tools. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { findExecutable, run, readDeployText } from './files';

const systemd = findExecutable('systemd-analyze');
/** On a scale of 0 to 10. A lower score is impractical for a service that needs the network and V8's JIT compiler. */
const MAX_EXPOSURE = 1.5;

(systemd === undefined ? describe.skip : describe).each(['coordinator', 'router-node', 'join', 'maintainer', 'backup'])(
  'the systemd unit for the %s',
  (name) => {
    const text = readDeployText(`systemd/secagg-${name}.service`);
    let directory: string;
    let unit: string;
    beforeAll(() => {
      directory = mkdtempSync(join(tmpdir(), 'secagg-systemd-'));
      unit = join(directory, `secagg-${name}.service`);
      // systemd-analyze requires the executable to exist.
      writeFileSync(unit, text.replace('/opt/secagg/bin/secagg', process.execPath));
    });
    afterAll(() => rmSync(directory, { recursive: true }));

    it('passes systemd-analyze verify', () =>
      expect(run(systemd as string, ['verify', unit])).toEqual({ status: 0, output: '' }));

    it('is hardened', () => {
      const { output } = run(systemd as string, ['security', '--offline=true', '--no-pager', unit]);
      expect(Number(/exposure level for \S+: ([\d.]+)/.exec(output)?.[1])).toBeLessThanOrEqual(MAX_EXPOSURE);
    });
  },
);

it.each(['coordinator', 'router-node'])('does not restart the %s after errors that need an operator', (name) => {
  expect(readDeployText(`systemd/secagg-${name}.service`)).toContain('\nRestartPreventExitStatus=64 65 77 78\n');
});
