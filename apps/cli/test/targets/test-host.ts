/** A machine in a temporary directory. Its users and files are real, and only systemd and the user database are not. */
import { chmodSync, chownSync, mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type Host } from '../../src/system/installed-services';
import { getLocalMachine } from '../../src/system/local-machine';
import { type Outcome } from '../../src/system/machine';

export const USERS: Readonly<Record<string, number>> = { secagg: 54_321, 'secagg-maintainer': 54_322 };
const EVIDENCE = {
  maintainer: '/var/lib/secagg-maintainer/fleet/fleet.json',
  coordinator: '/etc/secagg/coordinator.json',
  join: '/etc/secagg/join.env',
  'router-node': '/etc/secagg/router-node.json',
};
export type Unit = keyof typeof EVIDENCE;

export class TestHost implements Host {
  /** The temporary directory of a test run is private, so other users could not enter it. */
  private readonly root = realpathSync(mkdtempSync('/tmp/secagg-host-'));
  private readonly home = process.cwd();
  readonly variables: Record<string, string> = { TMPDIR: this.at('/var/tmp') };
  /** Further output of `systemctl show`. */
  properties = '';
  uid = 0;
  readonly actAs = getLocalMachine().actAs;

  /** Enters root's home directory. */
  constructor() {
    this.makeDirectory('/', 0o755);
    for (const path of ['/var', '/var/lib']) this.makeDirectory(path, 0o755);
    this.makeDirectory('/var/tmp', 0o1777);
    process.chdir(this.makeDirectory('/root', 0o700));
  }

  at(path: string): string {
    return join(this.root, path);
  }

  run([program, ...args]: readonly string[]): Outcome {
    const name = args[args.length - 1];
    const user = name.includes('maintainer') ? 'secagg-maintainer' : 'secagg';
    const stdout =
      program === 'getent'
        ? `${name}:x:${USERS[name]}:${USERS[name]}`
        : `LoadState=loaded\nActiveState=active\nUser=${user}\n${this.properties}`;
    return { status: 0, stdout, stderr: '' };
  }

  makeDirectory(path: string, mode: number, owner?: number): string {
    mkdirSync(this.at(path), { recursive: true });
    chmodSync(this.at(path), mode);
    if (owner !== undefined) chownSync(this.at(path), owner, owner);
    return this.at(path);
  }

  write(path: string, content: string = ''): string {
    mkdirSync(dirname(this.at(path)), { recursive: true });
    writeFileSync(this.at(path), content, { mode: 0o600 });
    return this.at(path);
  }

  /** Has the effect of `service install --no-start`. */
  prepare(unit: Unit): void {
    this.write(`/etc/systemd/system/secagg-${unit}.service`);
    this.makeDirectory(`/var/lib/secagg-${unit}`, 0o700);
  }

  install(...units: readonly Unit[]): void {
    for (const unit of units) {
      this.prepare(unit);
      this.write(EVIDENCE[unit], '{}');
    }
  }

  close(): void {
    process.chdir(this.home);
    rmSync(this.root, { recursive: true });
  }
}
