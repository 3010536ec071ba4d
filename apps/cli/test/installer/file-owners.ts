/**
 * Gives the files of a test machine owners, without root. It replaces the functions of `node:fs` that set or report an
 * owner, and records what root opens. Files outside the test machines behave as usual.
 */
import fs, { type Stats } from 'node:fs';
import { join } from 'node:path';
import { type Account } from '../../src/system/machine';

export const ROOT: Account = { uid: 0, gid: 0 };
/** Linux's flag for a descriptor that only identifies a file. */
const O_PATH = 0o10_000_000;
const SERVICE_DIRECTORY = /^\/var\/lib\/secagg-[^/]+(?=\/.)/;

const { chownSync, fchownSync, lchownSync, lstatSync, statSync, readFileSync, readdirSync, openSync } = fs;
const machines: FileOwners[] = [];
/** An open descriptor prevents a later file from reusing a recorded inode. */
const descriptors: number[] = [];

export class FileOwners {
  /** The paths inside another user's service directory that root has opened during {@link watch}. */
  readonly openedByRoot = new Set<string>();
  private readonly owners = new Map<number, Account>();
  private current = ROOT;
  private isWatching = false;

  constructor(readonly root: string) {
    machines.push(this);
  }

  /** Files belong to root unless another user has created or received them. */
  get({ ino }: Stats): Account {
    return this.owners.get(ino) ?? ROOT;
  }

  /** Does not follow a link. */
  set(file: string, { uid, gid }: Account): void {
    descriptors.push(openSync(file, O_PATH | fs.constants.O_NOFOLLOW));
    this.owners.set(lstatSync(file).ino, { uid, gid });
  }

  /** Runs a function as a user, who owns the files that appear meanwhile. */
  actAs<Result>(account: Account, act: () => Result): Result {
    const held = this.list().map((file) => openSync(file, O_PATH | fs.constants.O_NOFOLLOW));
    const before = new Set(held.map((descriptor) => fs.fstatSync(descriptor).ino));
    const previous = this.current;
    this.current = account;
    try {
      return act();
    } finally {
      this.current = previous;
      for (const file of this.list()) if (!before.has(lstatSync(file).ino)) this.set(file, account);
      for (const descriptor of held) fs.closeSync(descriptor);
    }
  }

  async watch<Result>(act: () => Promise<Result>): Promise<Result> {
    this.isWatching = true;
    return act().finally(() => (this.isWatching = false));
  }

  /** Lists a directory and everything below it, without following links. */
  list(path: string = this.root): string[] {
    if (!lstatSync(path).isDirectory()) return [path];
    return [path, ...readdirSync(path).flatMap((name) => this.list(join(path, name)))];
  }

  canRead(account: Account, file: string): boolean {
    const stats = statSync(file, { throwIfNoEntry: false });
    if (!stats) return false;
    const { uid, gid } = this.get(stats);
    const shift = uid === account.uid ? 6 : gid === account.gid ? 3 : 0;
    return account.uid === 0 || ((stats.mode >> shift) & 0o4) !== 0;
  }

  checkOpen(file: string): void {
    const path = file.slice(this.root.length);
    const [directory] = SERVICE_DIRECTORY.exec(path) ?? [];
    const stats = directory && statSync(join(this.root, directory), { throwIfNoEntry: false });
    if (this.isWatching && this.current.uid === 0 && stats && this.get(stats).uid !== 0) this.openedByRoot.add(path);
  }
}

const findMachine = (file: unknown): FileOwners | undefined =>
  machines.find(({ root }) => String(file).startsWith(`${root}/`));

const reportOwner =
  (stat: (...args: never[]) => unknown) =>
  (...args: never[]): unknown => {
    const [stats, machine] = [stat(...args) as Stats | undefined, findMachine(args[0])];
    return stats && machine ? Object.assign(stats, machine.get(stats)) : stats;
  };

const recordOwner =
  <Target>(chown: (target: Target, uid: number, gid: number) => void, locate: (target: Target) => string) =>
  (target: Target, uid: number, gid: number): void => {
    const machine = machines.length > 0 ? findMachine(locate(target)) : undefined;
    if (machine) machine.set(locate(target), { uid, gid });
    else chown(target, uid, gid);
  };

const recordOpen =
  (open: (...args: never[]) => unknown) =>
  (...args: never[]): unknown => {
    findMachine(args[0])?.checkOpen(String(args[0]));
    return open(...args);
  };

// These are not spies, which a spec's `jest.restoreAllMocks` would remove.
beforeAll(() => {
  if (process.platform !== 'linux') return;
  Object.assign(fs, {
    statSync: reportOwner(statSync),
    lstatSync: reportOwner(lstatSync),
    chownSync: recordOwner(chownSync, (path) => fs.realpathSync(path)),
    lchownSync: recordOwner(lchownSync, String),
    fchownSync: recordOwner(fchownSync, (descriptor) => fs.readlinkSync(`/proc/self/fd/${descriptor}`)),
    openSync: recordOpen(openSync),
    readFileSync: recordOpen(readFileSync),
    readdirSync: recordOpen(readdirSync),
  });
});

afterAll(() => {
  Object.assign(fs, { chownSync, fchownSync, lchownSync, lstatSync, statSync, readFileSync, readdirSync, openSync });
  for (const descriptor of descriptors) fs.closeSync(descriptor);
});
