/**
 * A machine in a temporary directory, on which the installer runs without root. The files and the `secagg` command are
 * real. systemd, nginx, the users and the files' owners are doubles, and systemd.scheduled.spec.ts uses the real ones.
 */
import { execFileSync } from 'node:child_process';
import {
  chmodSync,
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
import { EXECUTABLE, type RoleName } from '../../src/system/layout';
import { parseRequest } from '../../src/installer/request';
import { getLocalMachine } from '../../src/system/local-machine';
import { type Account, type Machine, type Outcome, type RunOptions } from '../../src/system/machine';
import { json } from '../support/secagg';
import { FileOwners, ROOT } from './file-owners';
import { NGINX_MAIN, NginxDouble } from './nginx-double';
import { SystemdDouble, type UnitProcess } from './systemd-double';

export { SITE } from './nginx-double';
export { UNITS } from './systemd-double';
export const RELEASED_UNITS = join(__dirname, '../../../../tools/testing/testbed/released-units');

type Options = Parameters<typeof parseRequest>[3] & { readonly dryRun?: boolean };

const scratch = mkdtempSync(join(tmpdir(), 'secagg-installer-'));
afterAll(() => rmSync(scratch, { recursive: true, force: true }));

export const createDirectory = (): string => mkdtempSync(join(scratch, 'case-'));
export const readReleased = (version: string, name: string): string =>
  readFileSync(join(RELEASED_UNITS, version, name), 'utf8');

export async function createFleet(url = 'https://fleet.test'): Promise<string> {
  const directory = join(createDirectory(), 'fleet');
  const options = `--owners several --coordinator ${url} --models small,large --nodes berlin,lagos,lima,osaka,oslo,pune,quito`;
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
const fail = (stderr: string, status = 1): Outcome => ({ status, stdout: '', stderr });

export class TestMachine implements Machine {
  readonly root = createDirectory();
  readonly variables: Record<string, string> = {};
  isRoot = true;
  script = this.at(EXECUTABLE);
  /** The commands that have changed something. */
  readonly commands: string[] = [];
  /** Every run of the `secagg` command, with its first argument. */
  readonly runs: { readonly argument: string; readonly user: string }[] = [];
  readonly files = new FileOwners(this.root);
  readonly nginx = new NginxDouble(this.root);
  readonly systemd = new SystemdDouble(this.root, (process) => this.findFailure(process));
  readonly running = this.systemd.running;
  readonly enabled = this.systemd.enabled;
  /** Replaces the outcome of every command that starts with the key. */
  readonly outcomes = new Map<string, Partial<Outcome>>();
  /** The ids by name. No user has the id of its group, so that confusing the two has an effect. */
  private readonly ids = { passwd: new Map([['root', 0]]), group: new Map([['root', 0]]) };

  constructor() {
    // The installer ignores the owner of a path that no service can reach.
    for (const path of [scratch, this.root]) chmodSync(path, 0o755);
    for (const path of ['/run/systemd/system', '/var/lib']) mkdirSync(this.at(path), { recursive: true });
    for (const path of [EXECUTABLE, '/usr/bin/node']) this.write(path, '');
    const http = 'http { include /etc/nginx/conf.d/*.conf; include /etc/nginx/sites-enabled/*; }';
    this.write(NGINX_MAIN, `worker_rlimit_nofile 16384;\nevents { worker_connections 16000; }\n${http}\n`);
    this.write('/proc/net/if_inet6', '00000000000000000000000000000001 01 80 10 80 lo\n');
  }

  async install(
    role?: RoleName,
    args: readonly string[] = [],
    { dryRun = false, ...options }: Options = {},
  ): Promise<ServiceReport> {
    return this.observe(() => install(this, parseRequest(role, args[0], args[1], options), dryRun));
  }

  remove(role: RoleName): Promise<ServiceReport> {
    return this.observe(() => remove(this, role, false));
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

  /** Returns the names of a file's user and group, as in `secagg:secagg`. */
  getOwner(path: string): string {
    const { uid, gid } = this.files.get(lstatSync(this.at(path)));
    return `${this.getName('passwd', uid)}:${this.getName('group', gid)}`;
  }

  /** Returns the owner and the mode of each file directly in a directory. */
  listAccess(directory: string): Record<string, string> {
    const describe = (path: string): string => `${this.getOwner(path)} ${this.getMode(path)}`;
    return Object.fromEntries(readdirSync(this.at(directory)).map((name) => [name, describe(`${directory}/${name}`)]));
  }

  /** Creates a user and its group unless they exist, and gives the user these paths with everything below them. */
  addUser(name: string, ...paths: string[]): void {
    if (!this.ids.passwd.has(name)) for (const program of ['groupadd', 'useradd']) this.change(program, [name]);
    for (const path of paths) this.change('chown', ['-R', `${name}:${name}`, path]);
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
    if (program === EXECUTABLE) return this.runSecagg(args, options);
    if (program === 'getent') {
      const id = this.ids[args[0] as 'passwd' | 'group'].get(args[1]);
      return id === undefined ? fail('', 2) : succeed(`${args[1]}:x:${id}:`);
    }
    if (program === 'journalctl') {
      const { failure = 'the last message' } = this.systemd.processes.get(line.replace(/.*=/, '')) ?? {};
      return succeed(`{"level":60,"msg":"${failure}"}\n`);
    }
    if (line === 'nginx -v') return { ...succeed(), stderr: `nginx version: nginx/${this.nginx.version}\n` };
    if (program === 'nginx') return succeed(this.nginx.dump());
    if (args[0] === 'show') return succeed(this.showAll(args));
    this.commands.push(line);
    const error = this.change(program, args);
    return error === undefined ? succeed() : fail(error);
  }

  actAs = <Result>(account: Account, act: () => Result): Result => this.files.actAs(account, act);
  isListening = (): boolean => true;
  fetchChain: Machine['fetchChain'] = async () => this.nginx.getChain();
  pause = (): Promise<void> => Promise.resolve();

  /** Checks what must be true after every successful command. */
  private async observe(command: () => Promise<ServiceReport>): Promise<ServiceReport> {
    const report = await this.files.watch(command);
    const staleUnits = report.dry_run ? [] : this.systemd.listStale();
    expect({ staleUnits, openedByRoot: [...this.files.openedByRoot] }).toEqual({ staleUnits: [], openedByRoot: [] });
    return report;
  }

  private runSecagg(args: readonly string[], { account = ROOT, variables = {}, input }: RunOptions): Outcome {
    this.runs.push({ argument: args[0], user: this.getName('passwd', account.uid) });
    const mapped = Object.entries(variables).map(([name, value]) => [
      name,
      value && /^\/(etc|var\/lib)\//.test(value) ? this.at(value) : value,
    ]);
    const command = [process.execPath, findShippedProgram('cli'), ...args];
    return this.files.actAs(account, () =>
      getLocalMachine().run(command, { input, variables: Object.fromEntries(mapped) as Record<string, string> }),
    );
  }

  private getName(database: 'passwd' | 'group', id: number): string {
    return [...this.ids[database]].find(([, known]) => known === id)?.[0] ?? String(id);
  }

  findAccount(user: string, group: string = user): Account | undefined {
    const [uid, gid] = [this.ids.passwd.get(user), this.ids.group.get(group)];
    return uid === undefined || gid === undefined ? undefined : { uid, gid };
  }

  private showAll([, option, ...rest]: readonly string[]): string {
    const names = option.replace('--property=', '').split(',');
    if (rest[0] === '--value') return this.show(names[0], rest[1]);
    return names.map((name) => this.show(name, rest[0]).replace(/^/gm, `${name}=`)).join('\n');
  }

  private show(property: string, unit: string): string {
    const isNginxState = unit === 'nginx.service' && property === 'ActiveState';
    return isNginxState && this.nginx.isRunning ? 'active' : this.systemd.show(property, unit);
  }

  /** Runs a command that changes the machine. Returns an error message if it fails. */
  private change(program: string, args: readonly string[]): string | undefined {
    const [first, ...rest] = args.filter((word) => !word.startsWith('-'));
    if (program === 'useradd') this.ids.passwd.set(String(args.at(-1)), 900 + this.ids.passwd.size);
    if (program === 'groupadd') this.ids.group.set(first, 800 + this.ids.group.size);
    if (program === 'chmod') chmodSync(this.at(rest[0]), first);
    if (program === 'chown') return this.changeOwner(first, rest, args);
    if (program !== 'systemctl') return undefined;
    if (rest[0]?.startsWith('nginx')) return void this.nginx.control(first);
    return this.systemd.control(first, rest, args.includes('--now'));
  }

  /** Like `chown`, which changes a directory after its content. */
  private changeOwner(owner: string, paths: readonly string[], options: readonly string[]): string | undefined {
    const parse = (text: string): Partial<Account> => {
      const [user, group] = text.split(':');
      return {
        ...(user && { uid: this.ids.passwd.get(user) ?? NaN }),
        ...(group && { gid: this.ids.group.get(group) ?? NaN }),
      };
    };
    const [to, from] = [owner, options.find((word) => word.startsWith('--from='))?.slice(7) ?? ''].map(parse);
    if ([to, from].flatMap(Object.values).includes(NaN)) return `invalid user: ${owner}`;
    const files = paths.flatMap((path) =>
      options.includes('-R') ? this.files.list(this.at(path)).reverse() : this.at(path),
    );
    for (const file of files) {
      const { uid, gid } = this.files.get(lstatSync(file));
      if (uid === (from.uid ?? uid) && gid === (from.gid ?? gid)) this.files.set(file, { uid, gid, ...to });
    }
    return undefined;
  }

  /** A service exits unless its user exists, and can read its settings, its token and its directory. */
  private findFailure({ user, definition, variables }: UnitProcess): string | undefined {
    const account = this.findAccount(user);
    if (!account) return `the user ${user} does not exist`;
    const directories = (definition.StateDirectory ?? [])
      .map((name) => `/var/lib/${name}`)
      .filter((path) => this.has(path));
    const settings = [variables.SECAGG_CONFIG, variables.NODE_EXTRA_CA_CERTS].filter((path) => path && this.has(path));
    const files = [...directories, ...settings, variables.SECAGG_MONITOR_TOKEN_FILE]
      .filter(Boolean)
      .flatMap((path) => (directories.includes(path) ? this.files.list(this.at(path)) : [this.at(path)]));
    const unreadable = files.find((file) => !this.files.canRead(account, file));
    return unreadable && `${user} cannot read ${unreadable.slice(this.root.length)}`;
  }
}
