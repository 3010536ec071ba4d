/** Installs the unchanged commit from git. git-install.full.spec.ts does so without the packages that only tests use. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { cloneWorkspace, createProject, run, SMALL_DEMO } from './installed-package';

jest.setTimeout(1_500_000);

const directory = mkdtempSync(join(tmpdir(), 'secagg-git-'));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

it('installs from git with every development dependency, and runs a round', async () => {
  const project = await createProject(join(directory, 'project'), await cloneWorkspace(directory));
  expect(await run(project, 'npx', 'secagg', ...SMALL_DEMO)).toContain('audit: VERIFIED');
});
