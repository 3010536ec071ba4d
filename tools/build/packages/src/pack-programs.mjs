/**
 * Packs `secagg` with the lock file's version of every dependency, and prints the tarball's name:
 *
 *   node pack-programs.mjs DIRECTORY
 *
 * The programs must have been built. See docs/design/adr/0299.
 */
import { execFileSync } from 'node:child_process';
import { chmodSync, cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { getNpmCommand } from '../../npm.mjs';

const root = resolve(import.meta.dirname, '../../../..');
const runNpm = (cwd, ...args) =>
  execFileSync(...getNpmCommand([...args, '--ignore-scripts', '--loglevel=error']), {
    cwd,
    encoding: 'utf8',
    maxBuffer: 1e8,
  });

/** npm 12 returns an object by package name, and earlier versions an array. */
const pack = (cwd, ...options) => Object.values(JSON.parse(runNpm(cwd, 'pack', '--json', ...options)))[0];

const manifest = {
  ...JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')),
  scripts: undefined,
  workspaces: undefined,
};
const staging = mkdtempSync(join(tmpdir(), 'secagg-pack-'));
const writeManifest = (content) =>
  writeFileSync(join(staging, 'package.json'), `${JSON.stringify(content, null, 2)}\n`);
try {
  // Unlike a copy of the workspace's node_modules, `npm ci` checks every package against its digest in the lock file.
  writeManifest(manifest);
  cpSync(join(root, 'package-lock.json'), join(staging, 'package-lock.json'));
  runNpm(staging, 'ci', '--omit=dev', '--include=optional', '--prefer-offline', '--no-audit', '--no-fund');
  for (const { path } of pack(root, '--dry-run').files) cpSync(join(root, path), join(staging, path));

  writeManifest({
    ...manifest,
    devDependencies: undefined,
    bundleDependencies: Object.keys({ ...manifest.dependencies, ...manifest.optionalDependencies }),
  });
  // The tarball must not depend on the builder's umask.
  for (const entry of readdirSync(staging, { recursive: true, withFileTypes: true }))
    if (entry.isFile()) chmodSync(join(entry.parentPath, entry.name), 0o644);
  for (const path of Object.values(manifest.bin)) chmodSync(join(staging, path), 0o755);
  console.log(pack(staging, '--pack-destination', resolve(process.argv[2])).filename);
} finally {
  rmSync(staging, { recursive: true, force: true });
}
