/** Builds deploy/docker/Dockerfile with Buildah, which needs neither a container engine nor an image registry. */
import { execFile, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { deployPath, workspace } from '../../src/files';

/** Runs a command and returns its standard output. On failure, the error contains the end of the output. */
export const exec = (program: string, args: readonly string[], env = process.env): Promise<string> =>
  new Promise((resolve, reject) => {
    execFile(program, args, { env, maxBuffer: 1e8 }, (error, stdout, stderr) => {
      if (error) reject(new Error(`${program} ${args.join(' ')}\n${stdout.slice(-4000)}${stderr.slice(-4000)}`));
      else resolve(stdout.trim());
    });
  });

/**
 * Returns the options that let npm in a build use this machine's registry, proxy and certificates.
 * @param directory receives npm's configuration file
 */
export async function shareNpmSettings(directory: string): Promise<string[]> {
  const output = await exec('npm', ['config', 'list', '--json']);
  const config = JSON.parse(output) as Readonly<Record<string, string | null>>;
  const settings = ['registry', 'proxy', 'https-proxy'].flatMap((name) =>
    config[name] ? [`${name}=${config[name]}`] : [],
  );
  const file = join(directory, 'npmrc');
  writeFileSync(file, [...settings, 'prefer-offline=true', 'update-notifier=false'].join('\n'), { mode: 0o600 });
  const certificates = config.cafile ?? process.env.NODE_EXTRA_CA_CERTS;
  return ['--secret', `id=npmrc,src=${file}`, ...(certificates ? ['--secret', `id=ca,src=${certificates}`] : [])];
}

export interface ImageConfig {
  readonly User: string;
  readonly Env: readonly string[];
  readonly Entrypoint: readonly string[];
  readonly Labels: Readonly<Record<string, string>>;
  readonly Healthcheck?: { readonly Test: readonly string[] };
}

/** Prefers the overlay driver. The vfs driver works everywhere, but copies the whole image for each container. */
function chooseStorage(directory: string): string[] {
  const [overlay, vfs] = ['overlay', 'vfs'].map((driver) => [
    ...['--storage-driver', driver],
    ...['--root', join(directory, driver), '--runroot', join(directory, `${driver}-run`)],
  ]);
  return spawnSync('buildah', [...overlay, 'images']).status === 0 ? overlay : vfs;
}

export class Buildah {
  /** Holds all images and containers. It is on disk and not in TMPDIR, because it grows to several gigabytes. */
  readonly directory = mkdtempSync('/var/tmp/secagg-images-');
  /** The options that make Buildah use `directory`. */
  readonly storageOptions = chooseStorage(this.directory);
  /** Omits proxy and other variables, which Buildah would pass on to containers. */
  readonly environment = { PATH: process.env.PATH ?? '', TMPDIR: this.directory };

  run(...args: string[]): Promise<string> {
    return exec('buildah', [...this.storageOptions, ...args], this.environment);
  }

  /** Unmounts all containers and deletes the storage. */
  async remove(): Promise<void> {
    await this.run('rm', '--all');
    rmSync(this.directory, { recursive: true, force: true });
  }

  /** Creates a container, and returns its name and the path of its root directory. */
  async createContainer(image: string, ...options: string[]): Promise<{ container: string; root: string }> {
    const container = await this.run('from', '--pull-never', ...options, image);
    return { container, root: await this.run('mount', container) };
  }

  async inspect(image: string): Promise<ImageConfig> {
    const description = await this.run('inspect', '--type', 'image', image);
    return (JSON.parse(description) as { Docker: { config: ImageConfig } }).Docker.config;
  }

  /**
   * Builds each target as `secagg/TARGET`. The shared stages are built once and passed in as build contexts, because
   * Buildah's layer cache would copy the whole file system for every instruction.
   */
  async buildImages(baseImage: string, targets: readonly string[]): Promise<void> {
    const common = [
      ...['bud', '--isolation', 'chroot', '--pull-never', '--format', 'docker'],
      ...['--file', deployPath('docker', 'Dockerfile'), '--build-arg', `BASE_IMAGE=${baseImage}`],
    ];
    const build = (target: string, ...options: string[]) =>
      this.run(...common, '--target', target, '--tag', `secagg/${target}`, ...options, workspace);
    const reuse = (stage: string, source = `container-image://localhost/secagg/${stage}`) =>
      common.push('--build-context', `${stage}=${source}`);

    const cache = await exec('npm', ['config', 'get', 'cache']);
    mkdirSync(cache, { recursive: true });
    await build('build', '--volume', `${cache}:/root/.npm`, ...(await shareNpmSettings(this.directory)));
    reuse('build', (await this.createContainer('secagg/build')).root);
    for (const stage of ['runtime', 'service']) {
      await build(stage);
      reuse(stage);
    }
    for (const target of targets) await build(target);
  }
}
