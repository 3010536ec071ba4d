/** Verifies that checks can be disabled only in test builds. */
import { readFileSync } from 'node:fs';
import { type Build } from '@secagg/testbed/logged-process';
import { findProgram } from '../support/test-node';

/** Returns the source code of a bundle. */
const readBundle = async (kind: Build): Promise<string> =>
  readFileSync((await findProgram(kind)).replace(/js$/, 'cjs'), 'utf8');

/** Returns the paths of the modules in a bundle, from esbuild's comments. */
const modulesIn = (bundle: string): string[] => [...bundle.matchAll(/^\/\/ (\S+\.ts)$/gm)].map(([, path]) => path);

it('ships no code that can disable checks', async () => {
  const shipped = modulesIn(await readBundle('as-shipped'));
  const test = modulesIn(await readBundle('with-switches'));
  const ofTests = (modules: string[]) => modules.filter((path) => path.includes('/test/'));
  expect(shipped).toContain('libs/protocol/src/core/checks/check.ts');
  expect(ofTests(shipped)).toEqual([]);
  expect(ofTests(test)).toContain('libs/protocol/test/without-checks/core/checks/check.ts');
  expect(ofTests(test)).toContain('apps/router-node/test/adversary/without-checks/fleet/unsigned-responses.ts');
  expect(test).not.toContain('libs/protocol/src/core/checks/check.ts');
  expect(await readBundle('as-shipped')).not.toContain('TEST_CHECKS_OFF');
});
