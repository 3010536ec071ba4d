/** Everything that the installer needs from the operating system, so that specs can run it without root or systemd. */
import { type X509Certificate } from 'node:crypto';
import { type Environment } from '@secagg/host/settings/read-settings';
import { shellQuote } from '@secagg/host/shell-quote';
import { type SiteAddress } from '@secagg/host/tls/served-chain';
import { CommandError } from '../base/output';

export interface Account {
  readonly uid: number;
  readonly gid: number;
}

export interface RunOptions {
  /** Defaults to the current user. */
  readonly account?: Account;
  /** The command inherits no variable. Its `PATH` defaults to systemd's. */
  readonly variables?: Environment;
  readonly input?: string;
}

export interface Outcome {
  /** As in a shell, 127 means that the command could not be started. */
  readonly status: number;
  readonly stdout: string;
  readonly stderr: string;
}

export interface Machine {
  /** The variables of the operator's shell. */
  readonly variables: Environment;
  readonly isRoot: boolean;
  /** The path of the running command. */
  readonly script: string;
  /** Maps an absolute path of the installation to the file system. */
  at(path: string): string;
  run(command: readonly string[], options?: RunOptions): Outcome;
  /** Runs synchronous file operations with the permissions of another user. */
  actAs<Result>(account: Account, act: () => Result): Result;
  /** Returns true if the process listens on a TCP port. */
  isListening(pid: number): boolean;
  /** Returns the certificates that a site of this machine serves, and rejects if it does not respond. */
  fetchChain(site: SiteAddress): Promise<X509Certificate[]>;
  pause(ms: number): Promise<void>;
}

/** The `PATH` that systemd gives a service. */
export const SYSTEM_PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';
export const NOT_FOUND = 127;
/** Stands in for a service's user in the checks that precede its creation. */
export const NOBODY: Account = { uid: 65_534, gid: 65_534 };

export const formatCommand = (command: readonly string[]): string => command.map((word) => shellQuote(word)).join(' ');

/** An error must be a single line, because scripts parse it. */
export const toOneLine = (text: string): string => text.trim().replace(/\n+/g, '; ');

/** @throws CommandError with the command's own error message */
export function runOrFail(machine: Machine, command: readonly string[]): string {
  const { status, stdout, stderr } = machine.run(command);
  if (status !== 0) throw new CommandError(`${formatCommand(command)} failed: ${toOneLine(stderr)}`);
  return stdout;
}

/** Returns a service's user, with the group of the same name that its unit selects. */
export function findAccount(machine: Machine, name: string): Account | undefined {
  const [uid, gid] = ['passwd', 'group'].map((database) => findId(machine, database, name));
  return uid === undefined || gid === undefined ? undefined : { uid, gid };
}

export function findId(machine: Machine, database: string, name: string): number | undefined {
  const { status, stdout } = machine.run(['getent', database, name]);
  return status === 0 ? Number(stdout.split(':')[2]) : undefined;
}

export function getAccount(machine: Machine, name: string): Account {
  const account = findAccount(machine, name);
  if (!account) throw new CommandError(`the user ${name} does not exist; repeat secagg service install with a role`);
  return account;
}
