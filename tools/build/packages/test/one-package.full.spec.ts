/** Installs `secagg` into an empty project from a tarball, and runs a first round with one command. */
import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { litellmProgram } from '@secagg/sandbox/litellm';
import { createProject, packWorkspace } from './installed-package';
import { testInstalledPrograms } from './installed-programs';
import { followComparisonGuide, followRoutingGuide } from './litellm-guide';

jest.setTimeout(1_500_000);

const directory = mkdtempSync(join(tmpdir(), 'secagg-package-'));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

let project: string;
beforeAll(async () => {
  project = await createProject(join(directory, 'packed'), await packWorkspace(directory), '--ignore-scripts');
});

testInstalledPrograms(() => project);

it('installs at most 99 MB, with the licences of bundled packages', async () => {
  // Count only files, in blocks of 4 KiB, because the space that directories occupy depends on the file system.
  const blocks = readdirSync(join(project, 'node_modules'), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .reduce((sum, { parentPath, name }) => sum + Math.ceil(statSync(join(parentPath, name)).size / 4096), 0);
  expect((blocks * 4096) / 2 ** 20).toBeLessThanOrEqual(99);
  const licences = readdirSync(join(project, 'node_modules/secagg/dist/apps/coordinator/licenses'));
  expect(licences).toEqual(expect.arrayContaining(['@opentelemetry', 'kysely', 'zod']));
});

(litellmProgram === undefined ? describe.skip : describe)('the LiteLLM guide', () => {
  it('leads from an install to a routed call', async () => {
    expect(await followRoutingGuide(project)).toMatch(/litellm_routing.*litellm_report/s);
  });

  it('compares a proxy after one command and one configuration edit', async () => {
    const { status, compare } = await followComparisonGuide(project);
    expect(status).toContain('claude-3-haiku');
    expect(compare).toContain('prompts.csv.comparison/report.html');
  });
});
