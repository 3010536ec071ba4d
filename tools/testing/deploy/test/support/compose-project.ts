/**
 * Runs services from deploy/compose/compose.yml with `buildah run`. Each service has its own network namespace on a
 * private bridge, so its commands, ports and settings are used unchanged.
 */
import { chmodSync, existsSync, mkdirSync } from 'node:fs';
import { basename, join } from 'node:path';
import { type ServiceProcess } from '@secagg/fixtures/processes';
import { Launcher } from '@secagg/fixtures/launcher';
import { compose } from '../../src/compose';
import { deployPath, findExecutable } from '../../src/files';
import { type Buildah, exec, type ImageConfig } from './buildah';

const IP = findExecutable('ip') as string;
const ip = (command: string): Promise<string> => exec(IP, command.split(' '));

interface Container {
  readonly image: ImageConfig;
  /** The arguments of `ip` that run a command in the container. The command is appended. */
  readonly prefix: readonly string[];
}

export class ComposeProject {
  private readonly containers = new Map<string, Container>();
  private readonly namespaces: string[] = [];
  private readonly launcher = new Launcher();

  constructor(private readonly buildah: Buildah) {}

  /** Creates the network, volumes and containers of the named services. */
  async create(names: readonly string[]): Promise<void> {
    // The bridge is in its own namespace, so these addresses are not reachable from the host.
    const addresses = names.map((_, index) => `10.0.0.${index + 1}`);
    const hosts = names.flatMap((name, index) => ['--add-host', `${name}:${addresses[index]}`]);
    const bridge = await this.addNamespace('bridge');
    await ip(`-n ${bridge} link add name br0 up type bridge`);
    for (const [index, name] of names.entries()) {
      const namespace = await this.addNamespace(name);
      await ip(`-n ${bridge} link add name veth${index} master br0 up type veth peer name eth0 netns ${namespace}`);
      await ip(`-n ${namespace} address add ${addresses[index]}/24 dev eth0`);
      for (const device of ['lo', 'eth0']) await ip(`-n ${namespace} link set ${device} up`);
      this.containers.set(name, await this.createContainer(name, namespace, hosts));
    }
  }

  /** Starts a service's own command in the background. */
  start(name: string): ServiceProcess {
    const { image, prefix } = this.getContainer(name);
    const { entrypoint = image.Entrypoint, command = [] } = compose.services[name];
    return this.launcher.spawn({
      name,
      script: IP,
      environment: this.buildah.environment,
      wrap: () => [IP, ...prefix, ...entrypoint, ...command],
    });
  }

  /** Runs a command in a service's container and returns its output. Rejects if the command fails. */
  exec(name: string, ...command: string[]): Promise<string> {
    return exec(IP, [...this.getContainer(name).prefix, ...command], this.buildah.environment);
  }

  /** Runs the HEALTHCHECK command of a service's image. Rejects if the service is unhealthy. */
  checkHealth(name: string): Promise<string> {
    const [, ...command] = this.getContainer(name).image.Healthcheck?.Test ?? [];
    return this.exec(name, ...command);
  }

  async remove(): Promise<void> {
    await this.launcher.stopAll();
    for (const namespace of this.namespaces) await ip(`netns delete ${namespace}`);
  }

  private getContainer(name: string): Container {
    return this.containers.get(name) as Container;
  }

  private async addNamespace(name: string): Promise<string> {
    const namespace = `${basename(this.buildah.directory)}-${name}`;
    await ip(`netns add ${namespace}`);
    this.namespaces.push(namespace);
    return namespace;
  }

  private async createContainer(name: string, namespace: string, hosts: readonly string[]): Promise<Container> {
    const { image, environment = {}, volumes = [], cap_drop: dropped = [] } = compose.services[name];
    const { container, root } = await this.buildah.createContainer(image, ...hosts);
    // Buildah has no read-only mode. Without these directories, the service's user can write only to its volumes.
    for (const directory of ['tmp', 'var/tmp', 'run/lock']) chmodSync(join(root, directory), 0o755);
    const options = [
      ...Object.entries(environment).flatMap(([variable, value]) => ['--env', `${variable}=${value}`]),
      ...dropped.flatMap((capability) => ['--cap-drop', capability]),
    ];
    for (const volume of volumes) {
      const [source, target, access = 'rw'] = volume.split(':');
      const path = source.startsWith('.') ? deployPath('compose', source) : await this.getVolume(source, root, target);
      options.push('--volume', `${path}:${target}:${access}`);
      // If the image declares a VOLUME at the same path, Buildah mounts one of the two at random. The hyphen removes it.
      await this.buildah.run('config', '--volume', `${target}-`, container);
    }
    const run = ['buildah', ...this.buildah.storageOptions, 'run', '--isolation', 'chroot', ...options, container];
    return { image: await this.buildah.inspect(image), prefix: ['netns', 'exec', namespace, ...run, '--'] };
  }

  /** Returns a named volume's directory. As in Docker, a new volume is a copy of its mount point in the image. */
  private async getVolume(name: string, root: string, target: string): Promise<string> {
    const volumes = join(this.buildah.directory, 'volumes');
    mkdirSync(volumes, { recursive: true });
    const path = join(volumes, name);
    if (!existsSync(path)) await exec('cp', ['-a', join(root, target), path]);
    return path;
  }
}
