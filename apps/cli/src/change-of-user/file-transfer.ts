/**
 * Passes the files on the command line to a command that runs as another user. Each file is opened with the rights of
 * the user who controls its path, and the command works on a private copy, whose path ends with the original's.
 */
import {
  closeSync,
  constants,
  existsSync,
  fchmodSync,
  fstatSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { writeAtomically } from '@secagg/host/disk';
import { isSystemdCredential } from '@secagg/host/key-file';
import { readOpenFile } from '@secagg/host/limited-read';
import { checkOutputFile, isStreamPath } from '../base/files';
import { type Account } from '../system/machine';
import { CommandError } from '../base/output';
import { findControl, locate, withRightsOf } from '../system/path-control';
import { type Host, type Service } from '../system/installed-services';

/** Unlike /tmp, it is on a disk, which a large backup needs. */
const TEMPORARY_DIRECTORY = '/var/tmp';
const CHUNK_BYTES = 2 ** 20;
/** A named pipe in place of a file must not block this process. */
const READ_WITHOUT_WAITING = constants.O_RDONLY | constants.O_NONBLOCK;

export class FileTransfer {
  private scratch: string | undefined;
  /** Maps each file that the command may write to the version of its copy that needs no delivery. */
  private readonly outputs = new Map<string, string | undefined>();

  /** @param account the user who runs the command */
  constructor(
    private readonly host: Host,
    private readonly services: readonly Service[],
    private readonly account: Account,
  ) {}

  get hasOutputs(): boolean {
    return this.outputs.size > 0;
  }

  /** Returns true if the command's user does not control the path, and therefore receives a copy. */
  isForeign(path: string): boolean {
    return (findControl(this.services, path)?.service.account.uid ?? this.host.uid) !== this.account.uid;
  }

  /** Returns the path at which the command reads a file or a directory. If the original is missing, so is the copy. */
  addInput(path: string): string {
    // The command's process has neither this one's descriptors nor its standard input.
    if (!this.isForeign(path) && !isStreamPath(path)) return locate(this.services, path);
    const copy = this.locateCopy(path);
    const stats = this.asController(path, (found) => statSync(found, { throwIfNoEntry: false }));
    if (!stats) return copy;
    const mode = isSystemdCredential(path) ? 0o400 : stats.mode & 0o777;
    const flags = findControl(this.services, path) ? READ_WITHOUT_WAITING : constants.O_RDONLY;
    this.asUser(() => mkdirSync(stats.isDirectory() ? copy : dirname(copy), { recursive: true }));
    if (stats.isDirectory())
      for (const name of this.asController(path, (found) => readdirSync(found))) this.addInput(join(path, name));
    else
      withDescriptor(
        this.asController(path, (found) => openSync(found, flags)),
        (source) => this.createCopy(path, source, copy, mode),
      );
    return copy;
  }

  /** Returns the path at which the command writes a file. An empty copy shows it that the file already exists. */
  addOutput(path: string): string {
    this.asController(path, checkOutputFile);
    if (!this.isForeign(path)) return locate(this.services, path);
    const copy = this.locateCopy(path);
    const [exists, hasParent] = this.asController(path, (found) =>
      [found, dirname(found)].map((name) => existsSync(name)),
    );
    this.asUser(() => {
      if (hasParent) mkdirSync(dirname(copy), { recursive: true });
      if (exists && !existsSync(copy)) writeFileSync(copy, '');
    });
    this.outputs.set(path, this.readVersion(copy));
    return copy;
  }

  /** Returns the path at which the command reads and replaces a file. */
  addEdited(path: string): string {
    this.asController(path, checkOutputFile);
    this.addInput(path);
    return this.addOutput(path);
  }

  /** Applies the command's changes to the original files. */
  deliver(): void {
    for (const [path, before] of this.outputs) {
      const version = this.readVersion(this.locateCopy(path));
      if (version === before) continue;
      if (version === undefined) this.asController(path, (found) => rmSync(found, { force: true }));
      else this.deliverFile(path);
      this.outputs.set(path, version);
    }
  }

  /** Replaces the paths of the copies in the command's output with those of the originals. */
  restorePaths(text: string): string {
    return this.scratch === undefined ? text : text.replaceAll(this.scratch, '');
  }

  close(): void {
    const { scratch } = this;
    if (scratch !== undefined) this.asUser(() => rmSync(scratch, { recursive: true, force: true }));
  }

  private createCopy(path: string, source: number, copy: string, mode: number): void {
    const opened = this.asUser(() => openSync(copy, 'w', 0o600));
    withDescriptor(opened, (target) => {
      // A device such as /dev/zero would fill the disk. A file or a pipe can be a backup of any size.
      if (fstatSync(source).isCharacterDevice()) writeFileSync(target, readOpenFile(source, path));
      else copyContent(source, target);
      // The command rejects a secret that other users can read.
      fchmodSync(target, mode);
    });
  }

  private deliverFile(path: string): void {
    const opened = this.asUser(() => openSync(this.locateCopy(path), READ_WITHOUT_WAITING));
    withDescriptor(opened, (source) => {
      const stats = fstatSync(source);
      if (!stats.isFile()) throw new CommandError(`the command did not write a regular file for ${path}`);
      this.asController(path, (target) => {
        // A service must still be able to read its settings. A new file is never executable.
        const owner = process.geteuid?.() === 0 ? statSync(target, { throwIfNoEntry: false }) : undefined;
        mkdirSync(dirname(target), { recursive: true });
        writeAtomically(target, (file) => copyContent(source, file), { mode: stats.mode & 0o644, owner });
      });
    });
  }

  private readVersion(copy: string): string | undefined {
    const stats = this.asUser(() => statSync(copy, { throwIfNoEntry: false, bigint: true }));
    return stats && `${stats.ino} ${stats.size} ${stats.ctimeNs}`;
  }

  private locateCopy(path: string): string {
    const create = (parent: string): string => this.asUser(() => mkdtempSync(join(resolve(parent), 'secagg-')));
    try {
      this.scratch ??= create(this.host.variables.TMPDIR || TEMPORARY_DIRECTORY);
    } catch {
      // Root's TMPDIR can be private.
      this.scratch = create(TEMPORARY_DIRECTORY);
    }
    return this.scratch + resolve(path);
  }

  private asUser<Result>(act: () => Result): Result {
    return this.host.actAs(this.account, act);
  }

  private asController<Result>(path: string, act: (path: string) => Result): Result {
    return withRightsOf(this.host, this.services, path, act);
  }
}

/** Passes an open descriptor to `use`, and then closes it. */
function withDescriptor(file: number, use: (file: number) => void): void {
  try {
    use(file);
  } finally {
    closeSync(file);
  }
}

function copyContent(source: number, target: number): void {
  const chunk = Buffer.alloc(CHUNK_BYTES);
  for (let count = readSync(source, chunk); count > 0; count = readSync(source, chunk))
    writeFileSync(target, chunk.subarray(0, count));
}
