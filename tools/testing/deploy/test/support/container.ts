/**
 * Runs compose services as processes in an emulated container, with the image's files, a read-only root, and the
 * configured mounts and user. They share the host's network.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { chownSync, cpSync, existsSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ServiceProcess } from '@secagg/testbed/processes';
import { type ComposedService, resolveService } from '../../src/compose';
import { deployPath, workspace } from '../../src/files';

const script = join(__dirname, 'container.sh');

/** Returns whether this process is allowed to create the mount namespace for a container. */
export const canRunContainers = (): boolean =>
  process.getuid?.() === 0 && spawnSync('unshare', ['--mount', '--propagation', 'private', 'true']).status === 0;

export class Engine {
  private containers = 0;

  /** @param directory The directory for image contents and volumes. */
  constructor(private readonly directory: string) {}

  /**
   * Runs a service to completion.
   * @throws If the service exits with an error.
   */
  run(name: string): void {
    const [command, ...args] = this.wrap(resolveService(name));
    execFileSync(command, args, { stdio: 'pipe' });
  }

  /**
   * Starts a service in the background.
   * @param address The loopback address that represents the service.
   */
  start(name: string, address: string): ServiceProcess {
    const service = resolveService(name);
    const environment = { ...service.environment, SECAGG_HOST: address, SECAGG_MONITOR_HOST: address };
    return new ServiceProcess({
      name,
      script,
      environment: {},
      wrap: () => this.wrap({ ...service, environment }),
    });
  }

  /** Runs the health check of a service's image and returns its exit status. */
  health(name: string, address: string): number | null {
    const service = resolveService(name);
    // In a real container the service listens on all addresses, but here it listens only on its own.
    const command = service.image.health?.map((part) => part.replace('127.0.0.1', address)) ?? [];
    const [program, ...args] = this.wrap({ ...service, command });
    return spawnSync(program, args).status;
  }

  private wrap({ image, environment, command, mounts }: ComposedService): string[] {
    const root = join(this.directory, `root-${++this.containers}`);
    mkdirSync(root);
    const hosts = join(this.directory, 'hosts');
    const all = [
      [this.program(image), image.workdir, 'ro'],
      [hosts, '/etc/hosts', 'ro'],
      ...mounts.map(({ source, target, isReadOnly }) => [
        source.startsWith('.') ? deployPath('compose', source) : this.volume(source, image),
        target,
        isReadOnly ? 'ro' : 'rw',
      ]),
    ];
    const variables = Object.entries(environment).map(([name, value]) => `${name}=${value}`);
    return [
      'unshare',
      ...['--mount', '--propagation', 'private', script, root, process.execPath, image.user, image.workdir],
      all.map((mount) => mount.join(' ')).join('\n'),
      ...['env', ...variables, ...command],
    ];
  }

  /** Writes the hosts file that the services use to find each other. */
  resolve(addresses: Readonly<Record<string, string>>): void {
    const lines = Object.entries(addresses).map(([name, address]) => `${address} ${name}\n`);
    writeFileSync(join(this.directory, 'hosts'), `127.0.0.1 localhost\n${lines.join('')}`);
  }

  /** Builds an image's files as the Dockerfile does: the package, its dependencies and a link to the entry point. */
  private program({ program, workdir }: ComposedService['image']): string {
    const directory = join(this.directory, program.replaceAll('/', '-'));
    if (existsSync(directory)) return directory;
    execFileSync('cp', ['-al', this.package(), directory]);
    symlinkSync(join(workdir, program, 'main.js'), join(directory, 'main.js'));
    return directory;
  }

  private package(): string {
    const directory = join(this.directory, 'package');
    if (existsSync(directory)) return directory;
    for (const name of ['package.json', 'package-lock.json', 'dist/apps', 'dist/tools/cli'])
      cpSync(join(workspace, name), join(directory, name), { recursive: true });
    const args = ['ci', '--omit=dev', '--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund'];
    execFileSync('npm', args, { cwd: directory, stdio: 'pipe' });
    return directory;
  }

  /** Returns a volume's directory. A new volume is owned by the user of the first image that mounts it. */
  private volume(name: string, { user }: ComposedService['image']): string {
    const directory = join(this.directory, 'volumes', name);
    if (!existsSync(directory)) {
      mkdirSync(directory, { recursive: true, mode: 0o700 });
      const [uid, gid] = user.split(':').map(Number);
      chownSync(directory, uid, gid);
    }
    return directory;
  }
}
