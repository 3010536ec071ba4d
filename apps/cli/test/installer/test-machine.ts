/**
 * A machine in a temporary directory, on which the installer runs without root. The files and the `secagg` command are
 * real. systemd, nginx and the user database are doubles, and systemd.scheduled.spec.ts uses the real ones.
 */
import { execFileSync } from 'node:child_process';
import {
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { install, remove, type ServiceReport } from '../../src/installer/install';
import { EXECUTABLE, type RoleName } from '../../src/installer/layout';
import { parseRequest } from '../../src/installer/request';
import { getLocalMachine } from '../../src/installer/system/local-machine';
import { type Account, type Machine, type Outcome, type RunOptions } from '../../src/installer/system/machine';
import { json } from '../support/secagg';

export const SITE = '/etc/nginx/conf.d/secagg.conf';
export const UNITS = '/etc/systemd/system';
export const RELEASED_UNITS = join(__dirname, '../../../../tools/testing/testbed/released-units');

type Options = Parameters<typeof parseRequest>[3] & { readonly dryRun?: boolean };

const scratch = mkdtempSync(join(tmpdir(), 'secagg-installer-'));
afterAll(() => rmSync(scratch, { recursive: true, force: true }));

export const createDirectory = (): string => mkdtempSync(join(scratch, 'case-'));
export const readReleased = (version: string, name: string): string =>
  readFileSync(join(RELEASED_UNITS, version, name), 'utf8');

export async function createFleet(url = 'https://fleet.test'): Promise<string> {
  const directory = join(createDirectory(), 'fleet');
  const options = `--owners several --coordinator ${url} --models small,large --nodes berlin,lagos,lima,osaka,oslo,pune`;
  await json('fleet', 'init', 'acme', '--dir', directory, ...options.split(' '));
  return directory;
}

export function createCertificate(host = 'fleet.test'): { host: string; cert: string; key: string } {
  const directory = createDirectory();
  const [cert, key] = [join(directory, 'cert.pem'), join(directory, 'key.pem')];
  const request = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -days 2 -nodes -subj /CN=${host}`;
  execFileSync('openssl', [...request.split(' '), '-keyout', key, '-out', cert], { stdio: 'pipe' });
  return { host, cert, key };
}

const succeed = (stdout = ''): Outcome => ({ status: 0, stdout, stderr: '' });

export class TestMachine implements Machine {
  readonly root = createDirectory();
  readonly variables: Record<string, string> = {};
  isRoot = true;
  script = this.at(EXECUTABLE);
  /** The commands that have changed something. */
  readonly commands: string[] = [];
  readonly running = new Set<string>();
  readonly enabled = new Set<string>();
  /** Replaces the outcome of every command that starts with the key. */
  readonly outcomes = new Map<string, Partial<Outcome>>();
  private readonly accounts = new Set<string>();

  constructor() {
    for (const path of ['/run/systemd/system', '/var/lib']) mkdirSync(this.at(path), { recursive: true });
    for (const path of [EXECUTABLE, '/usr/bin/node']) this.write(path, '');
    this.write('/etc/nginx/nginx.conf', 'worker_rlimit_nofile 16384;\nevents { worker_connections 16000; }\n');
  }

  async install(
    role?: RoleName,
    args: readonly string[] = [],
    { dryRun = false, ...options }: Options = {},
  ): Promise<ServiceReport> {
    return install(this, parseRequest(role, args[0], args[1], options), dryRun);
  }

  remove(role: RoleName): Promise<ServiceReport> {
    return remove(this, role, false);
  }

  /** Checks that an installation fails with this text, and changes nothing. */
  async expectRejected(text: string, ...args: Parameters<TestMachine['install']>): Promise<void> {
    const before = [this.listFiles(), [...this.commands]];
    await expect(this.install(...args)).rejects.toThrow(text);
    expect([this.listFiles(), this.commands]).toEqual(before);
  }

  /** Returns the mode and the content of every file outside /run. */
  listFiles(): Record<string, string> {
    const paths = readdirSync(this.root, { recursive: true, encoding: 'utf8' }).map((name) => `/${name}`);
    return Object.fromEntries(
      paths
        .filter((path) => !path.startsWith('/run/') && !lstatSync(this.at(path)).isDirectory())
        .map((path) => [path, `${this.getMode(path)} ${readFileSync(this.at(path), 'latin1')}`]),
    );
  }

  getMode(path: string): string {
    return (statSync(this.at(path)).mode & 0o777).toString(8);
  }

  has(path: string): boolean {
    return existsSync(this.at(path));
  }

  read(path: string): string {
    return readFileSync(this.at(path), 'utf8');
  }

  readJson(path: string): object {
    return JSON.parse(this.read(path)) as object;
  }

  write(path: string, content: string, mode = 0o644): void {
    mkdirSync(dirname(this.at(path)), { recursive: true });
    writeFileSync(this.at(path), content, { mode });
  }

  at(path: string): string {
    return join(this.root, path);
  }

  run(command: readonly string[], options: RunOptions = {}): Outcome {
    const [program, ...args] = command;
    const line = command.join(' ');
    const [, planted] = [...this.outcomes].find(([start]) => line.startsWith(start)) ?? [];
    if (planted) return { ...succeed(), ...planted };
    if (['test', 'find'].includes(program) || args[0] === '--version') return succeed();
    if (program === EXECUTABLE)
      return getLocalMachine().run([process.execPath, findShippedProgram('cli'), ...args], {
        ...options,
        account: undefined,
      });
    if (program === 'getent') return this.findAccount(args[0], args[1]);
    if (program === 'journalctl') return succeed('{"level":60,"msg":"the last message"}\n');
    if (program === 'nginx') return succeed(`${this.read('/etc/nginx/nginx.conf')}\n# configuration file ${SITE}:\n`);
    if (args[0] === 'show') return succeed(this.show(args[1].replace('--property=', ''), args[3]));
    this.commands.push(line);
    if (program.endsWith('add')) this.accounts.add(`${program === 'useradd' ? 'passwd' : 'group'} ${args.at(-1)}`);
    if (program === 'systemctl') this.control(args);
    return succeed();
  }

  actAs = <Result>(_account: Account, act: () => Result): Result => act();
  isListening = (): boolean => true;
  fetchFingerprint = (): Promise<string | undefined> => Promise.resolve(undefined);
  pause = (): Promise<void> => Promise.resolve();

  private findAccount(database: string, name: string): Outcome {
    const id = database === 'passwd' ? process.getuid?.() : process.getgid?.();
    return { ...succeed(`${name}:x:${id}:`), status: this.accounts.has(`${database} ${name}`) ? 0 : 2 };
  }

  private show(property: string, unit: string): string {
    if (property === 'ActiveState') return this.running.has(unit) ? 'active' : 'inactive';
    if (property === 'UnitFileState') return this.enabled.has(unit) ? 'enabled' : 'disabled';
    return { MainPID: '42', LimitNOFILESoft: '1024' }[property] ?? '';
  }

  private control([verb, ...rest]: readonly string[]): void {
    const isNow = rest.includes('--now');
    for (const unit of rest.filter((word) => word.startsWith('secagg-'))) {
      if (verb === 'enable') this.enabled.add(unit);
      if (verb === 'disable') this.enabled.delete(unit);
      if (['start', 'restart'].includes(verb) || (verb === 'enable' && isNow)) this.running.add(unit);
      if (verb === 'stop' || (verb === 'disable' && isNow)) this.running.delete(unit);
    }
  }
}
