/** Tests what all commands share: the version, JSON output, error codes, exit statuses and completion. */
import { spawnSync } from 'node:child_process';
import { needsPosix } from '@secagg/test-support/platform';
import { claimUnreachableUrl } from '@secagg/test-support/ports';
import { secagg } from '../../test/support/secagg';

it('prints its version', async () =>
  expect(await secagg('--version')).toMatchObject({ status: 0, out: expect.stringMatching(/^\d+\.\d+\.\d+$/) }));

async function expectFailure(args: string[], status: number, code: string): Promise<void> {
  expect(await secagg(...args)).toMatchObject({ status, err: expect.stringMatching(`^secagg: ${code}: (?!${code})`) });
  const asJson = await secagg(...args, '--json');
  expect({ status: asJson.status, ...JSON.parse(asJson.err) }).toEqual({ status, code, message: expect.any(String) });
}

it.each([
  [['audit', '/nowhere/at/all'], 66, 'ENOENT'],
  [['fleet', 'show', '--dir', '/nowhere'], 1, 'refused'],
  [['epoch', 'show', 'ftp://x'], 2, 'usage'],
])('fails %p with status %i and code %s, also in JSON', expectFailure);

it('reports an unreachable service with status 69, also in JSON', async () =>
  expectFailure(['epoch', 'show', await claimUnreachableUrl()], 69, 'unavailable'));

needsPosix(it, 'bash').each([
  ['secagg fl', 'fleet'],
  ['secagg fleet is', 'issue'],
  ['secagg fleet issue x --ro', '--roles'],
  ['secagg completion --he', '--help'],
])('completes "%s" in bash', async (line, completed) => {
  const { out } = await secagg('completion', 'bash');
  const words = line.split(' ');
  const script = `${out}\nCOMP_WORDS=(${line}); COMP_CWORD=${words.length - 1}; _secagg; echo "\${COMPREPLY[@]}"`;
  const { stdout, stderr } = spawnSync('bash', ['--norc'], { input: script, encoding: 'utf8' });
  expect({ stdout, stderr }).toEqual({ stdout: `${completed}\n`, stderr: '' });
});

it.each(['secagg1-', 'secagg2-'])('does not repeat a misplaced %s invitation in an error', async (prefix) => {
  const invitation = prefix + 'Secret_-'.repeat(30);
  for (const args of [[invitation], ['join', await claimUnreachableUrl(), '--port', invitation]]) {
    const { err } = await secagg(...args);
    expect(err).toContain('[invitation]');
    expect(err).not.toContain('Secret');
  }
});

it('prints the completion script even with --json', async () =>
  expect(await secagg('completion', 'bash', '--json')).toEqual(await secagg('completion', 'bash')));
