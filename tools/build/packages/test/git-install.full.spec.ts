/** Installs `secagg` from git. git-install.scheduled.spec.ts also installs the packages that only tests use. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { cloneWorkspace, createProject } from './installed-package';
import { testInstalledPrograms } from './installed-programs';

jest.setTimeout(1_500_000);

const directory = mkdtempSync(join(tmpdir(), 'secagg-git-'));
const project = join(directory, 'project');
beforeAll(async () => createProject(project, await cloneWorkspace(directory, { omitTestPackages: true })));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

testInstalledPrograms(() => project);
