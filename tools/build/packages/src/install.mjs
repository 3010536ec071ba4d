/**
 * Packs the packages and unpacks them into a project, for tests: node install.mjs DIRECTORY [PACKAGE...]. The default is
 * every package. This is much faster than `npm install`, because it omits the type declarations and links third-party
 * dependencies from the workspace. Only declared dependencies are linked, so a missing declaration still fails.
 */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, renameSync, symlinkSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { root } from '../../declarations.mjs';
import { withLock } from '../../lock.mjs';
import { getNpmCommand } from '../../npm.mjs';
import { libraries } from '../../published-libraries.cjs';
import { buildLibrary } from './library.mjs';

const [project, ...selected] = process.argv.slice(2);
const names = selected.length > 0 ? selected : ['secagg', ...libraries];
/** The specs of one Jest run share this directory, so that each package is packed only once. */
const staging = process.env.TEST_TARBALLS ?? resolve(project, '.packed');
const getDirectory = (name) => join(staging, name);
const getTarball = (name) => join(staging, `${name}.tgz`);
const getTarget = (name) => resolve(project, 'node_modules', name);

await withLock(join(staging, 'lock'), async () => {
  if (names.includes('secagg') && !existsSync(getTarball('secagg'))) {
    const script = join(import.meta.dirname, 'pack-programs.mjs');
    const file = execFileSync(process.execPath, [script, staging], { encoding: 'utf8' }).trim();
    renameSync(join(staging, file), getTarball('secagg'));
  }
  const missing = names.filter((name) => !existsSync(getTarball(name)));
  if (missing.length === 0) return;
  for (const name of missing) await buildLibrary(name, getDirectory(name));
  const args = ['pack', ...missing.map(getDirectory), '--silent', '--ignore-scripts', '--pack-destination', staging];
  const output = execFileSync(...getNpmCommand(args), { cwd: root, encoding: 'utf8' });
  const files = output.trim().split('\n').slice(-missing.length);
  for (const [i, name] of missing.entries()) renameSync(join(staging, files[i]), getTarball(name));
});

const dependencies = new Set();
for (const name of names) {
  const target = getTarget(name === 'secagg' ? name : `@secagg/${name}`);
  mkdirSync(target, { recursive: true });
  execFileSync('tar', ['-xzf', getTarball(name), '-C', target, '--strip-components=1']);
  const manifest = JSON.parse(readFileSync(join(target, 'package.json'), 'utf8'));
  const declared = { ...manifest.dependencies, ...manifest.optionalDependencies, ...manifest.peerDependencies };
  for (const dependency of Object.keys(declared)) dependencies.add(dependency);
}

// The examples' own dependencies, which a user installs next to the packages.
for (const dependency of ['@ai-sdk/openai', 'csv-parse']) dependencies.add(dependency);
for (const dependency of dependencies) {
  const source = join(root, 'node_modules', dependency);
  if (dependency.startsWith('@secagg/') || !existsSync(source)) continue;
  mkdirSync(dirname(getTarget(dependency)), { recursive: true });
  // Unlike a symbolic link, a junction needs no privileges on Windows. Other systems ignore the type.
  symlinkSync(source, getTarget(dependency), 'junction');
}
