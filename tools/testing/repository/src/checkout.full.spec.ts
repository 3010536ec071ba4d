/** Checks that the repository works however Git checks it out, and wherever it is. */
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, relative } from 'node:path';
import { root, trackedFiles } from './tree';

const git = (...args: string[]): string => execFileSync('git', args, { cwd: root, encoding: 'utf8' });

it('has no symbolic links', () => {
  expect(git('ls-files', '--stage').match(/^120000 .*/gm)).toBeNull();
});

it('has no paths that differ only in case', () => {
  const paths = trackedFiles();
  expect(new Set(paths.map((path) => path.toLowerCase())).size).toBe(paths.length);
});

it('has no names that Windows rejects', () => {
  const invalid = /[<>:"\\|?*]|[. ](\/|$)|(^|\/)(con|prn|aux|nul|com\d|lpt\d)(\.|\/|$)/i;
  expect(trackedFiles().filter((path) => invalid.test(path))).toEqual([]);
});

it.each(['.ci/run', 'deploy/litellm/secagg_router.py', 'README.md'])('checks out %s without CRLF', (path) => {
  expect(git('-c', 'core.autocrlf=true', 'cat-file', '--filters', `:${path}`)).not.toContain('\r');
});

describe('in a directory whose name looks like a pattern or a test directory', () => {
  const parent = realpathSync(mkdtempSync(join(tmpdir(), 'secagg-checkout-')));
  const checkout = join(parent, 'e2e', 'secagg-main (1) [c++]');
  afterAll(() => rmSync(parent, { recursive: true }));

  function createEmptyFile(path: string): void {
    mkdirSync(dirname(join(checkout, path)), { recursive: true });
    writeFileSync(join(checkout, path), '');
  }

  it('selects only the quick specs for npm test', () => {
    const quick = 'libs/schema/src/quick.spec.ts';
    const others = ['tools/testing/fuzz/src/tool.spec.ts', 'apps/cli/test/service.spec.ts', 'e2e/rounds/fleet.spec.ts'];
    const longer = ['slow', 'full', 'scheduled'].map((tier) => `libs/schema/src/long.${tier}.spec.ts`);
    for (const path of [quick, ...others, ...longer]) createEmptyFile(path);
    for (const path of trackedFiles(':(glob)tools/testing/*', 'jest.*.cjs'))
      cpSync(join(root, path), join(checkout, path));
    symlinkSync(join(root, 'node_modules'), join(checkout, 'node_modules'), 'junction');

    const args = [join(checkout, 'tools/testing/run-jest.mjs'), 'unit', '--listTests'];
    const selected = execFileSync(process.execPath, args, { encoding: 'utf8' }).trim().split('\n');
    expect(selected.map((path) => relative(checkout, path))).toEqual([quick]);
  });
});
