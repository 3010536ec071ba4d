/** Provides a Docker engine with Secagg's images: the machine's own engine if it has one, and otherwise a disposable one. */
import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { deployPath, findExecutable, run, workspace } from '../../src/files';
import { writeBaseFiles } from './base-image';
import { exec, shareNpmSettings } from './buildah';

const SCRIPT = join(__dirname, 'engine.sh');
/** Rename this directory if you change the packages in engine.sh. */
const PROGRAMS = join(homedir(), '.cache/secagg-docker-1');
const TARGETS = ['secagg', 'coordinator', 'router-node'];

/** A remote engine is unsuitable, because the recipes mount this machine's files. */
const hasOwnEngine = (): boolean =>
  run('docker', ['context', 'inspect', '--format', '{{.Endpoints.docker.Host}}']).output.startsWith('unix://') &&
  run('docker', ['version']).status === 0 &&
  run('docker', ['compose', 'version']).status === 0;

/** Describes what this machine lacks. Root is not enough, because a container usually denies namespaces and mounts. */
function findMissingRequirement(): string | undefined {
  const forDisposableEngine = hasOwnEngine() ? [] : ['apt-get', 'debootstrap', 'ip', 'micromamba', 'nsenter', 'ps'];
  const programs = ['nginx', 'openssl', ...forDisposableEngine].filter((name) => findExecutable(name) === undefined);
  if (programs.length > 0) return programs.join(', ');
  if (process.getuid?.() !== 0) return 'root privileges';
  if (forDisposableEngine.length === 0) return undefined;
  // Starting a second engine on the machine's network would delete the first one's bridge.
  if (existsSync('/sys/class/net/docker0')) return "access to this machine's engine, and Docker Compose";
  const probe = `mount -t tmpfs probe /var/tmp && "${findExecutable('ip')}" link add probe type bridge`;
  const { status, output } = run('unshare', ['--mount', '--net', 'sh', '-c', probe]);
  return status === 0 ? undefined : `an engine, or permission for mounts and network namespaces (${output.trim()})`;
}

/** Returns `describe`, or prints the reason and returns `describe.skip` if this machine cannot run containers. */
export function describeWithDocker(): jest.Describe {
  const missing = findMissingRequirement();
  if (missing === undefined) return describe;
  const reason = `running the recipes for Docker needs ${missing}`;
  if (process.env.TEST_REQUIRE_DOCKER) throw new Error(`TEST_REQUIRE_DOCKER is set, but ${reason}`);
  process.stderr.write(`SKIPPED: ${reason}\n`);
  return describe.skip;
}

export class DockerEngine {
  /** The prefix of every image and project, which keeps them apart from the machine's own. */
  readonly prefix = `secagg-${randomBytes(3).toString('hex')}`;
  /** It is on disk and not in TMPDIR, because a disposable engine stores gigabytes in it. */
  readonly directory = join('/var/tmp', this.prefix);
  /** A disposable engine cannot pull images, so it builds on a substitute for the base image. */
  readonly isDisposable = !hasOwnEngine();

  /** Builds each target as `PREFIX/TARGET`, and leaves the engine running. */
  async start(): Promise<void> {
    mkdirSync(this.directory, { mode: 0o711 });
    const options = this.isDisposable ? await this.startBuilder() : ['--file', deployPath('docker/Dockerfile')];
    const secrets = await shareNpmSettings(this.directory);
    for (const target of TARGETS) {
      const tag = `${this.prefix}/${target}`;
      await this.exec('docker', 'build', ...options, ...secrets, '--target', target, '--tag', tag, workspace);
    }
    if (!this.isDisposable) return;
    await this.control('stop');
    await this.control('start');
  }

  /** Runs a script on the engine's host, and returns its standard output. The first failure ends the script. */
  run(script: string): Promise<string> {
    return this.exec('bash', '-c', `set -e -o pipefail\nexec </dev/null\n${script}`);
  }

  /** Deletes the images and the directory. The caller must first remove its containers. */
  async close(): Promise<void> {
    if (this.isDisposable) await this.control('stop');
    else {
      const list = `docker image ls --format '{{.Repository}}:{{.Tag}}' '${this.prefix}/*'`;
      await this.run(`${list} | xargs --no-run-if-empty docker image rm`);
    }
    rmSync(this.directory, { recursive: true, force: true });
  }

  /** Returns the options of a build that needs no registry. */
  private async startBuilder(): Promise<string[]> {
    if (!existsSync(join(PROGRAMS, 'installed'))) {
      rmSync(PROGRAMS, { recursive: true, force: true });
      await exec(SCRIPT, ['install', PROGRAMS]);
    }
    const [root, file, base] = [
      join(this.directory, 'base'),
      join(this.directory, 'Dockerfile'),
      `${this.prefix}/base`,
    ];
    await writeBaseFiles(root);
    await this.control('start-builder');
    await this.run(`tar -c -C ${root} . | docker import - ${base}`);
    // This directive would pull an image.
    writeFileSync(file, readFileSync(deployPath('docker/Dockerfile'), 'utf8').replace(/^# syntax=.*\n/, ''));
    return ['--file', file, '--network', 'host', '--build-arg', `BASE_IMAGE=${base}`];
  }

  private exec(program: string, ...args: string[]): Promise<string> {
    return this.isDisposable ? this.control('run', program, ...args) : exec(program, args);
  }

  private control(command: string, ...args: string[]): Promise<string> {
    return exec(SCRIPT, [command, PROGRAMS, this.directory, ...args]);
  }
}
