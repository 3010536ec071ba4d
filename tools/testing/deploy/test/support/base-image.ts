/** Creates a local substitute for the `node:*-bookworm-slim` image from Debian's packages and the running Node.js. */
import { chmodSync, existsSync, mkdirSync, mkdtempSync, realpathSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import { findExecutable } from '../../src/files';
import { type Buildah, exec } from './buildah';

const RELEASE = 'bookworm';
/** The cache is outside `secagg-tools`, because micromamba cannot create an environment in an existing directory. */
const CACHED_ROOT = join(homedir(), `.cache/secagg-base-${RELEASE}`);
/** The vfs storage driver copies the whole image for every stage and container, so omit what no step uses. */
const UNUSED = ['dev', 'usr/share/doc', 'usr/share/locale', 'usr/share/man', 'var/cache/apt', 'var/lib/apt/lists'];

/** Installs a minimal Debian system from this machine's mirror, unless it is cached. */
async function installDebian(): Promise<void> {
  if (existsSync(CACHED_ROOT)) return;
  mkdirSync(dirname(CACHED_ROOT), { recursive: true });
  const root = mkdtempSync(`${CACHED_ROOT}-`);
  chmodSync(root, 0o755);
  const mirrors = await exec('apt-get', ['indextargets', '--format', '$(REPO_URI)', 'Label: Debian']);
  // If apt has no Debian mirror, debootstrap uses its default.
  const mirror = mirrors.split('\n').filter(Boolean).slice(0, 1);
  // Node.js needs libatomic, which its official images also install.
  const options = ['--variant=minbase', '--include=libatomic1'];
  await exec(findExecutable('debootstrap') as string, [...options, RELEASE, root, ...mirror]);
  for (const path of UNUSED) rmSync(join(root, path), { recursive: true, force: true });
  // A concurrent test run may have finished first.
  if (existsSync(CACHED_ROOT)) rmSync(root, { recursive: true });
  else renameSync(root, CACHED_ROOT);
}

/** Puts the image's files in an empty directory. */
export async function writeBaseFiles(root: string): Promise<void> {
  await installDebian();
  const npm = join(realpathSync(findExecutable('npm') as string), '../..');
  mkdirSync(join(root, 'usr/local/lib/node_modules'), { recursive: true });
  await exec('cp', ['-a', `${CACHED_ROOT}/.`, root]);
  await exec('cp', [process.execPath, join(root, 'usr/local/bin/node')]);
  await exec('cp', ['-rL', npm, join(root, 'usr/local/lib/node_modules/npm')]);
  for (const name of ['npm', 'npx'])
    symlinkSync(`../lib/node_modules/npm/bin/${name}-cli.js`, join(root, 'usr/local/bin', name));
}

/** Returns the name of the new image. */
export async function createBaseImage(buildah: Buildah): Promise<string> {
  const { container, root } = await buildah.createContainer('scratch');
  await writeBaseFiles(root);
  await buildah.run('config', '--env', 'PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin', container);
  await buildah.run('commit', '--rm', '--format', 'docker', container, 'secagg/base');
  return 'localhost/secagg/base';
}
