/** Simulates a power loss by reverting a dead process's data directory to its last synced state. */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { eventually } from '@secagg/test-support/wait';

/** Reads every file in a directory tree into a map keyed by path. */
export function readFileTree(directory: string): Map<string, Buffer> {
  const files = new Map<string, Buffer>();
  if (!existsSync(directory)) return files;
  for (const name of readdirSync(directory, { recursive: true, encoding: 'utf8' })) {
    const path = join(directory, name);
    if (statSync(path).isFile()) files.set(path, readFileSync(path));
  }
  return files;
}

/** Replaces the entire contents of a directory with the given files. */
export function restoreFiles(directory: string, files: ReadonlyMap<string, Buffer>): void {
  rmSync(directory, { recursive: true, force: true });
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  for (const [path, bytes] of files) {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, bytes, { mode: 0o600 });
  }
}

/** Waits until strace has finished writing the log of an exited process, and returns the log. */
export async function waitForLog(logFile: string, pid: number): Promise<string> {
  const last = new RegExp(`^${pid} +\\+\\+\\+ (killed|exited)`, 'm');
  const read = (): string => (existsSync(logFile) ? readFileSync(logFile, 'latin1') : '');
  await eventually(`strace to finish writing ${logFile}`, () => last.test(read()));
  return read();
}

/**
 * @param before the contents of the directory when the process started
 * @returns the files that lost unsynced writes
 */
export async function losePower(
  directory: string,
  before: ReadonlyMap<string, Buffer>,
  logFile: string,
  pid: number,
): Promise<string[]> {
  const disk = new DurableDisk(directory, before);
  for (const call of parseStraceLog(await waitForLog(logFile, pid))) disk.apply(call);
  restoreFiles(directory, disk.afterPowerLoss());
  return disk.unsynced();
}

type Change = { readonly offset: number; readonly bytes: Buffer } | { readonly length: number };

interface File {
  /** The contents as of the last sync. */
  synced: Buffer;
  /** The length as seen by the running process. */
  length: number;
  /** Changes since the last sync, in order. */
  readonly pending: Change[];
  nameIsSynced: boolean;
}

/**
 * Models a disk that retains only synced data after a power loss, which is all that POSIX guarantees. A file's contents
 * survive once the file is synced, and its name survives once its directory is synced. Existing files count as synced,
 * and deletions take effect immediately.
 */
export class DurableDisk {
  private readonly files = new Map<string, File>();
  /** New directories that are lost unless their parent directory is synced. */
  private readonly unsyncedDirectories = new Set<string>();

  /**
   * @param root only paths under this directory are tracked
   * @param existing the initial file contents, by path
   */
  constructor(
    private readonly root: string,
    existing: ReadonlyMap<string, Buffer>,
  ) {
    for (const [path, bytes] of existing)
      this.files.set(path, { synced: Buffer.from(bytes), length: bytes.length, pending: [], nameIsSynced: true });
  }

  apply(call: SystemCall): void {
    if (!('path' in call) || !this.isInside(call.path)) return;
    const { path } = call;
    if (call.kind === 'make-folder') return void this.unsyncedDirectories.add(path);
    if (call.kind === 'sync') return this.sync(path);
    if (call.kind === 'remove') return void this.files.delete(path);
    // Every other call creates the file if it does not exist.
    const file = this.files.get(path) ?? { synced: Buffer.alloc(0), length: 0, pending: [], nameIsSynced: false };
    this.files.set(path, file);
    if (call.kind === 'write') {
      const { offset = file.length, bytes } = call;
      file.length = Math.max(file.length, offset + bytes.length);
      file.pending.push({ offset, bytes });
    } else if (call.kind === 'truncate') {
      file.length = call.length;
      file.pending.push({ length: call.length });
    } else if (call.kind === 'rename') {
      this.files.delete(path);
      this.files.set(call.to, { ...file, nameIsSynced: false });
    }
  }

  /** Returns the files that survive a power loss, by path. */
  afterPowerLoss(): Map<string, Buffer> {
    const left = new Map<string, Buffer>();
    for (const [path, { synced, nameIsSynced }] of this.files)
      if (nameIsSynced && !this.isLoose(dirname(path))) left.set(path, synced);
    return left;
  }

  /** Returns the files that have unsynced writes. */
  unsynced(): string[] {
    return [...this.files]
      .filter(([, { pending }]) => pending.length > 0)
      .map(([path]) => path)
      .sort();
  }

  private sync(path: string): void {
    const file = this.files.get(path);
    if (file) {
      for (const change of file.pending.splice(0)) file.synced = applyChange(file.synced, change);
      return;
    }
    for (const [name, entry] of this.files) if (dirname(name) === path) entry.nameIsSynced = true;
    for (const directory of this.unsyncedDirectories)
      if (dirname(directory) === path) this.unsyncedDirectories.delete(directory);
  }

  private isInside = (path: string): boolean =>
    path === this.root || path.startsWith(`${this.root}/`) || path === dirname(this.root);

  private isLoose(directory: string): boolean {
    for (let ancestor = directory; ancestor !== '/'; ancestor = dirname(ancestor))
      if (this.unsyncedDirectories.has(ancestor)) return true;
    return false;
  }
}

/** Applies a change, possibly modifying `bytes` in place. */
function applyChange(bytes: Buffer, change: Change): Buffer {
  if ('length' in change) return resize(bytes, change.length);
  const { offset, bytes: added } = change;
  const result = resize(bytes, Math.max(bytes.length, offset + added.length));
  added.copy(result, offset);
  return result;
}

const resize = (bytes: Buffer, length: number): Buffer =>
  length <= bytes.length ? bytes.subarray(0, length) : Buffer.concat([bytes, Buffer.alloc(length - bytes.length)]);

/** A system call parsed from the output of `strace -f -yy -xx`. */
export type SystemCall =
  | { readonly kind: 'create'; readonly path: string }
  | { readonly kind: 'make-folder'; readonly path: string }
  /** An undefined `offset` means append. */
  | { readonly kind: 'write'; readonly path: string; readonly offset: number | undefined; readonly bytes: Buffer }
  | { readonly kind: 'truncate'; readonly path: string; readonly length: number }
  /** Syncs a file's contents or a directory's entries. */
  | { readonly kind: 'sync'; readonly path: string }
  | { readonly kind: 'remove'; readonly path: string }
  | { readonly kind: 'rename'; readonly path: string; readonly to: string }
  /** Data sent or received on a socket. The socket name contains both endpoints. */
  | { readonly kind: 'send' | 'receive'; readonly socket: string; readonly bytes: Buffer };

const callLine = /^(\d+) +(\w+)\((.*)\) += (-?\d+)/s;
const unfinishedLine = /^(\d+) +(\w+\(.*) <unfinished \.\.\.>$/s;
const resumedLine = /^(\d+) +<\.\.\. \w+ resumed>(.*)$/s;

/** Yields the successful system calls in order of completion. */
export function* parseStraceLog(text: string): Generator<SystemCall> {
  const unfinished = new Map<string, string>();
  for (const line of text.split('\n')) {
    const begun = unfinishedLine.exec(line);
    if (begun) {
      unfinished.set(begun[1], begun[2]);
      continue;
    }
    const resumed = resumedLine.exec(line);
    const whole = resumed ? `${resumed[1]} ${unfinished.get(resumed[1]) ?? ''}${resumed[2]}` : line;
    const match = callLine.exec(whole);
    if (match && Number(match[4]) >= 0) yield* parseCall(match[2], match[3], Number(match[4]));
  }
}

const fromHex = (text: string): Buffer => Buffer.from(text.replaceAll('\\x', ''), 'hex');
/** A repeated group in the pattern would overflow the stack on a write of several megabytes. */
const parseStrings = (args: string): Buffer[] =>
  [...args.matchAll(/"([\\x0-9a-f]*)"/g)].map(([, text]) => fromHex(text));
/** Returns the path or socket of the file descriptor in a call's first argument. */
const parseDescriptor = (args: string): string => {
  const found = /^\d+<((?:\\x[0-9a-f]{2})+)(?:<[^>]*>)?>/.exec(args);
  // Sockets are annotated in plain text, as TCP:[local->remote].
  return found ? fromHex(found[1]).toString() : (/^\d+<((?:[^>-]|-(?!>)|->)*)>/.exec(args)?.[1] ?? '');
};
const isSocket = (subject: string): boolean => /^(TCP|TCPv6|UNIX|socket)/.test(subject);
const lastNumber = (args: string): number => Number(/(\d+)$/.exec(args)?.[1]);

function* parseCall(name: string, args: string, result: number): Generator<SystemCall> {
  const subject = parseDescriptor(args);
  const strings = parseStrings(args);
  const path = strings.length > 0 ? strings[0].toString() : '';
  switch (name) {
    case 'openat':
      if (args.includes('O_CREAT')) yield { kind: 'create', path };
      if (args.includes('O_TRUNC')) yield { kind: 'truncate', path, length: 0 };
      return;
    case 'mkdir':
    case 'mkdirat':
      yield { kind: 'make-folder', path };
      return;
    case 'pwrite64':
      yield { kind: 'write', path: subject, offset: lastNumber(args), bytes: strings[0].subarray(0, result) };
      return;
    case 'write':
    case 'writev':
    case 'sendto':
    case 'sendmsg': {
      const bytes = Buffer.concat(strings).subarray(0, result);
      yield isSocket(subject)
        ? { kind: 'send', socket: subject, bytes }
        : { kind: 'write', path: subject, offset: undefined, bytes };
      return;
    }
    case 'read':
    case 'readv':
    case 'recvfrom':
      if (isSocket(subject) && result > 0)
        yield { kind: 'receive', socket: subject, bytes: Buffer.concat(strings).subarray(0, result) };
      return;
    case 'fsync':
    case 'fdatasync':
      yield { kind: 'sync', path: subject };
      return;
    case 'ftruncate':
      yield { kind: 'truncate', path: subject, length: lastNumber(args) };
      return;
    case 'unlink':
    case 'unlinkat':
      yield { kind: 'remove', path };
      return;
    case 'rename':
    case 'renameat2':
      yield { kind: 'rename', path, to: strings[1].toString() };
  }
}
