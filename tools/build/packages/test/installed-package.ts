/** Installs `secagg` into an empty project, and runs commands there as a user would. */
import { execFile } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { checkPackagedPrograms } from '@secagg/fixtures/programs';
import { workspace } from './examples';

/** Omits the variables that npm sets for the current package, to mimic a fresh shell. */
export const environment = Object.fromEntries(
  Object.entries(process.env).filter(([name]) => !/^(npm_|INIT_CWD)/i.test(name)),
);

/** The arguments for the smallest demo. The demo's own specs cover its defaults. */
export const SMALL_DEMO = [
  'demo',
  '--routers=3',
  '--committee=3',
  `--input=${workspace}/apps/cli/demo/test/observations.csv`,
];

/** Runs a command and returns its standard output. On failure, the error contains all output. */
export const run = (cwd: string, command: string, ...args: string[]): Promise<string> =>
  new Promise((done, fail) => {
    execFile(command, args, { cwd, env: environment, maxBuffer: 1e8 }, (error, stdout, stderr) =>
      error ? fail(new Error(`${command} ${args.join(' ')}: ${stdout}${stderr}`)) : done(stdout),
    );
  });

/** Packs `secagg` as `npm run pack` does, and returns the path of the tarball. */
export async function packWorkspace(destination: string): Promise<string> {
  checkPackagedPrograms();
  const name = await run(workspace, process.execPath, 'tools/build/packages/src/pack-programs.mjs', destination);
  return join(destination, name.trim());
}

/**
 * Copies the workspace's last commit, and returns the copy's git URL.
 * @param omitTestPackages npm installs every development dependency before it builds a package from git. Omitting
 * those that only tests and checks use saves most of that time.
 */
export async function cloneWorkspace(directory: string, { omitTestPackages = false } = {}): Promise<string> {
  const clone = join(directory, 'repository');
  // npm clones the repository three times, so omit the history.
  await run(directory, 'git', 'clone', '--quiet', '--depth=1', `file://${workspace}`, clone);
  if (omitTestPackages) {
    await run(clone, process.execPath, join(workspace, 'tools/build/omit-test-packages.mjs'));
    const settings = [
      'user.name=Test',
      'user.email=test@example.com',
      'commit.gpgSign=false',
      'maintenance.auto=false',
    ];
    const options = settings.flatMap((setting) => ['-c', setting]);
    await run(clone, 'git', ...options, 'commit', '--quiet', '--message=Omit the test packages', 'package.json');
  }
  return `git+file://${clone}`;
}

/** Creates a project that depends on a tarball or git URL, and returns the project's path. */
export async function createProject(project: string, source: string, ...options: string[]): Promise<string> {
  mkdirSync(project);
  writeFileSync(join(project, 'package.json'), '{ "private": true }');
  await run(
    project,
    'npm',
    'install',
    '--prefer-offline',
    '--no-audit',
    '--no-fund',
    '--loglevel=error',
    ...options,
    source,
  );
  return project;
}
