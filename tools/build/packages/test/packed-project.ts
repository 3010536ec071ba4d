/** Provides a project outside the workspace in which the packed packages are installed. */
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { checkPackagedPrograms } from '@secagg/fixtures/programs';
import { workspace } from './examples';

/** Runs a script and returns its standard output. If the script fails, the error contains all of its output. */
export function runScript(cwd: string, ...args: string[]): Promise<string> {
  // NODE_PATH could expose the workspace's packages.
  const env = { ...process.env, NODE_PATH: '' };
  return new Promise((resolve, reject) => {
    execFile(process.execPath, args, { cwd, env, timeout: 240_000 }, (error, stdout, stderr) =>
      error ? reject(new Error(`node ${args.join(' ')} failed:\n${stdout}${stderr}`)) : resolve(stdout),
    );
  });
}

/**
 * Creates the project before the tests of the calling spec, and removes it afterwards.
 * @param libraries The libraries to install. The default is every published package.
 */
export function usePackedProject(libraries: readonly string[] = []): { directory: string } {
  const project = { directory: '' };
  beforeAll(async () => {
    project.directory = mkdtempSync(join(tmpdir(), 'secagg-packed-'));
    if (libraries.length === 0 || libraries.includes('secagg')) checkPackagedPrograms();
    await runScript(workspace, 'tools/build/packages/src/install.mjs', project.directory, ...libraries);
  });
  afterAll(() => rmSync(project.directory, { recursive: true, force: true }));
  return project;
}
