/**
 * The changes of one command. Building a plan only reads, so every check precedes the first change, and `--dry-run`
 * lists exactly the steps that would run. A plan follows from the machine's state, so a repetition completes it.
 */
import { existsSync, realpathSync, rmSync, statSync } from 'node:fs';
import { readLimitedFile } from '@secagg/host/limited-read';
import { readText } from '../base/files';
import { type Joined } from '../joining/join';
import { CommandError } from '../base/output';
import { formatCommand, getAccount, type Machine, runOrFail } from '../system/machine';
import { writeSystemFile } from '../system/system-files';

interface Change {
  /** Names the files and commands. It must contain no secret. */
  readonly steps: readonly string[];
  readonly apply: () => unknown;
}

export interface NextStep {
  /** Completes "Next, ...". */
  readonly purpose: string;
  readonly command?: string;
}

export const describeWrite = (path: string, mode: number, owner: string = 'root'): string =>
  `write ${path} (owner ${owner}, mode 0${mode.toString(8)})`;

export const describeRun = (command: readonly string[]): string => `run ${formatCommand(command)}`;

export class Plan {
  readonly warnings: string[] = [];
  /** The locations to report, by label. */
  readonly paths: Record<string, string> = {};
  next?: NextStep;
  /** Reads the resulting state for the report. It also runs after a dry run, so it must change nothing. */
  finish?: () => Promise<void>;
  tlsExpires?: string;
  /** How the certificate of the nginx site is renewed. */
  tlsRenewal?: 'certbot' | 'manual';
  /** The output of `join`, once that step has run. */
  node?: Joined;
  /** The monitor tokens that the plan writes, by role. */
  readonly monitorTokens = new Map<string, Uint8Array>();
  private readonly changes: Change[] = [];

  constructor(readonly machine: Machine) {}

  get steps(): string[] {
    return this.changes.flatMap(({ steps }) => steps);
  }

  exists(path: string): boolean {
    return existsSync(this.machine.at(path));
  }

  /** Returns undefined if the file does not exist. */
  read(path: string): string | undefined {
    return this.exists(path) ? readText(this.machine.at(path)) : undefined;
  }

  hasContent(path: string, content: string | Uint8Array): boolean {
    return this.exists(path) && readLimitedFile(this.machine.at(path)).equals(Buffer.from(content));
  }

  add(steps: readonly string[], apply: () => unknown): void {
    this.changes.push({ steps, apply });
  }

  run(...command: string[]): void {
    this.add([describeRun(command)], () => runOrFail(this.machine, command));
  }

  /** @param owner defaults to root */
  write(path: string, content: string | Uint8Array, mode: number, owner?: string): void {
    const { machine } = this;
    if (this.hasContent(path, content) && (statSync(machine.at(path)).mode & 0o777) === mode) return;
    this.add([describeWrite(path, mode, owner)], () =>
      writeSystemFile(machine.at(path), content, mode, owner === undefined ? undefined : getAccount(machine, owner)),
    );
  }

  /**
   * Changes one of the operator's files, and retains its owner, its mode and any link to it.
   * @param newMode applies if the file does not exist
   */
  edit(path: string, content: string | Uint8Array, purpose: string, newMode: number): void {
    if (!this.exists(path)) return this.write(path, content, newMode);
    if (this.hasContent(path, content)) return;
    const file = realpathSync(this.machine.at(path));
    this.add([`edit ${path} to ${purpose}`], () => {
      // An earlier step may have changed the owner.
      const { mode, uid, gid } = statSync(file);
      writeSystemFile(file, content, mode & 0o777, { uid, gid });
    });
  }

  remove(path: string): void {
    if (this.exists(path)) this.add([`delete ${path}`], () => rmSync(this.machine.at(path), { force: true }));
  }

  async apply(): Promise<void> {
    const planned = this.warnings.length;
    try {
      for (const { apply } of this.changes) await apply();
    } catch (error) {
      // A repetition would not repeat the warnings of a finished step, such as `join`.
      if (error instanceof CommandError)
        for (const warning of this.warnings.slice(planned)) error.message += ` (warning: ${warning})`;
      throw error;
    }
  }
}
