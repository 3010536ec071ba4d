/** Boots Debian machines with a real systemd, on a network that reaches nothing else. */
import { randomBytes } from 'node:crypto';
import { appendFileSync, chmodSync, existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { findExecutable, run } from '../../src/files';
import { exec } from './buildah';

const SCRIPT = join(__dirname, 'machine.sh');
/** Rename this directory if you change the packages in machine.sh. */
const CACHED_ROOT = join(homedir(), '.cache/secagg-systemd-bookworm-2');

/** Describes what this machine lacks. Root is not enough, because a container usually denies namespaces and mounts. */
function findMissingRequirement(): string | undefined {
  const required = ['debootstrap', 'ip', 'nsenter', 'openssl', 'pgrep', 'systemd-nspawn', 'unshare'];
  const programs = required.filter((name) => findExecutable(name) === undefined);
  if (programs.length > 0) return programs.join(', ');
  if (process.getuid?.() !== 0) return 'root privileges';
  const probe = [
    'mount -t tmpfs probe /var/tmp && cd /var/tmp && mkdir lower upper work',
    'mount -t overlay probe -o lowerdir=lower,upperdir=upper,workdir=work lower',
    `"${findExecutable('ip')}" link add probe type bridge`,
    'test -w "$(findmnt -rn -t cgroup2 -o TARGET | head -n 1)"',
  ].join(' && ');
  const { status, output } = run('unshare', ['--mount', '--net', 'sh', '-c', probe]);
  return status === 0 ? undefined : `permission for mounts, network namespaces and cgroups (${output.trim()})`;
}

/** Returns `describe`, or prints the reason and returns `describe.skip` if this machine cannot boot others. */
export function describeWithSystemd(): jest.Describe {
  const missing = findMissingRequirement();
  if (missing === undefined) return describe;
  const reason = `booting machines with systemd needs ${missing}`;
  if (process.env.TEST_REQUIRE_SYSTEMD) throw new Error(`TEST_REQUIRE_SYSTEMD is set, but ${reason}`);
  process.stderr.write(`SKIPPED: ${reason}\n`);
  return describe.skip;
}

async function installDebian(): Promise<void> {
  if (existsSync(CACHED_ROOT)) return;
  mkdirSync(dirname(CACHED_ROOT), { recursive: true });
  const root = mkdtempSync(`${CACHED_ROOT}-`);
  chmodSync(root, 0o755);
  await exec(SCRIPT, ['build', root]);
  // A concurrent test run may have finished first.
  if (existsSync(CACHED_ROOT)) rmSync(root, { recursive: true });
  else renameSync(root, CACHED_ROOT);
}

const ip = (line: string): Promise<string> => exec(findExecutable('ip') as string, line.split(' '));

export class Machines {
  private readonly id = randomBytes(3).toString('hex');
  private readonly directory = join(tmpdir(), `secagg-systemd-${this.id}`);
  /** Every machine can read this directory at /mnt. Create it before the first machine. */
  readonly shared = join(this.directory, 'shared');
  private readonly prefix = `secagg-${this.id}`;
  /** The network namespace that contains the bridge. */
  private readonly switchName = `${this.prefix}-switch`;
  private readonly created = new Set<string>();
  private hasSwitch = false;
  private links = 0;

  /**
   * @param names the machines that can be created
   * @param aliases further host names, and the machines to which they resolve
   */
  constructor(
    private readonly names: readonly string[],
    private readonly aliases: Readonly<Record<string, string>>,
  ) {}

  /**
   * Boots a machine with a new disk.
   * @param packages Debian packages that only this machine needs
   */
  async create(name: string, packages: readonly string[] = []): Promise<void> {
    await installDebian();
    await this.createSwitch();
    await exec(SCRIPT, ['create', this.locate(name), CACHED_ROOT, process.execPath]);
    this.created.add(name);
    if (packages.length > 0) await exec(SCRIPT, ['install', this.locate(name), ...packages]);
    const [namespace, link] = [`${this.prefix}-${name}`, `port${this.links++}`];
    // A replacement has the same hardware address, so that the other machines' ARP caches stay valid.
    const hardware = `02:00:00:00:00:${10 + this.names.indexOf(name)}`;
    await ip(`-n ${namespace} link add eth0 address ${hardware} type veth peer name ${link} netns ${this.switchName}`);
    await ip(`-n ${this.switchName} link set ${link} master bridge0 up`);
    await ip(`-n ${namespace} address add ${this.getAddress(name)}/24 dev eth0`);
    await ip(`-n ${namespace} link set eth0 up`);
    for (const [alias, machine] of Object.entries(this.aliases))
      appendFileSync(this.resolve(name, '/etc/hosts'), `${this.getAddress(machine)} ${alias}\n`);
    await exec(SCRIPT, ['start', this.locate(name), this.shared]);
  }

  async reboot(name: string): Promise<void> {
    await exec(SCRIPT, ['stop', this.locate(name)]);
    await exec(SCRIPT, ['start', this.locate(name), this.shared]);
  }

  async destroy(name: string): Promise<void> {
    await exec(SCRIPT, ['destroy', this.locate(name)]);
    this.created.delete(name);
  }

  /** Runs a script in root's login shell, and returns its standard output. The first failure ends the script. */
  run(name: string, script: string): Promise<string> {
    return exec(SCRIPT, ['run', this.locate(name), 'bash', '--login', '-c', `set -e -o pipefail\ncd\n${script}`]);
  }

  /** Returns the path on this host of a machine's file. */
  resolve(name: string, path: string): string {
    return join(this.locate(name), 'root', path);
  }

  async close(): Promise<void> {
    await Promise.all([...this.created].map((name) => this.destroy(name)));
    if (this.hasSwitch) await ip(`netns delete ${this.switchName}`);
    rmSync(this.directory, { recursive: true, force: true });
  }

  private async createSwitch(): Promise<void> {
    if (this.hasSwitch) return;
    await ip(`netns add ${this.switchName}`);
    this.hasSwitch = true;
    await ip(`-n ${this.switchName} link add bridge0 up type bridge`);
  }

  private locate(name: string): string {
    return join(this.directory, `${this.prefix}-${name}`);
  }

  private getAddress(name: string): string {
    return `192.0.2.${10 + this.names.indexOf(name)}`;
  }
}
