/**
 * Packs the packages and unpacks them into a project, for tests: node install.mjs DIRECTORY [PACKAGE...]. The default is
 * every package. This is much faster than `npm install`, because it omits the type declarations and links third-party
 * dependencies from the workspace. Only declared dependencies are linked, so a missing declaration still fails.
 */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { root } from '../../declarations.mjs';
import { libraries } from '../../published-libraries.mjs';
import { buildLibrary } from './library.mjs';

const [project, ...selected] = process.argv.slice(2);
const names = selected.length > 0 ? selected : ['secagg', ...libraries];
const staging = resolve(project, '.packed');
const getDirectory = (name) => (name === 'secagg' ? root : join(staging, name));
const getTarget = (name) => resolve(project, 'node_modules', name);

mkdirSync(staging, { recursive: true });
for (const name of names) if (name !== 'secagg') await buildLibrary(name, getDirectory(name));
const args = ['pack', ...names.map(getDirectory), '--silent', '--ignore-scripts', '--pack-destination', staging];
const tarballs = execFileSync('npm', args, { cwd: root, encoding: 'utf8' }).trim().split('\n').slice(-names.length);

const dependencies = new Set();
for (const [i, name] of names.entries()) {
  const target = getTarget(name === 'secagg' ? name : `@secagg/${name}`);
  mkdirSync(target, { recursive: true });
  execFileSync('tar', ['-xzf', join(staging, tarballs[i]), '-C', target, '--strip-components=1']);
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
  symlinkSync(source, getTarget(dependency));
}
