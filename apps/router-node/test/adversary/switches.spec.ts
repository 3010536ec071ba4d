/** Verifies that checks can be disabled only in test builds. */
import { readdirSync, readFileSync, realpathSync } from 'node:fs';
import { dirname, join, relative, resolve, sep } from 'node:path';
import { type Build } from '@secagg/fixtures/logged-process';
import { findProgram } from '../support/test-node';

const workspace = join(__dirname, '../../../..');

/** Returns the contents of the files with this extension. */
function readFiles(directory: string, extension: string): string[] {
  const names = readdirSync(directory).filter((name) => name.endsWith(extension));
  return names.map((name) => readFileSync(join(directory, name), 'utf8'));
}

/** Returns the workspace paths of the TypeScript modules in a build, from its source maps. */
async function listModules(build: Build): Promise<string[]> {
  const directory = realpathSync(dirname(await findProgram(build)));
  return readFiles(directory, '.js.map')
    .flatMap((map) => (JSON.parse(map) as { sources: string[] }).sources)
    .filter((source) => source.endsWith('.ts'))
    .map((source) => relative(workspace, resolve(directory, source)).replaceAll(sep, '/'));
}

it('ships no code that can disable checks', async () => {
  const shipped = await listModules('as-shipped');
  const test = await listModules('with-switches');
  const ofTests = (modules: string[]) => modules.filter((path) => path.includes('/test/'));
  expect(shipped).toContain('libs/protocol/src/core/checks/check.ts');
  expect(ofTests(shipped)).toEqual([]);
  expect(ofTests(test)).toContain('libs/protocol/test/without-checks/core/checks/check.ts');
  expect(ofTests(test)).toContain('apps/router-node/test/adversary/without-checks/fleet/unsigned-responses.ts');
  expect(test).not.toContain('libs/protocol/src/core/checks/check.ts');
  expect(readFiles(dirname(await findProgram()), '.js').join('')).not.toContain('TEST_CHECKS_OFF');
});
