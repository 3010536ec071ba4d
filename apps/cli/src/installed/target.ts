/** The side of a command that runs as a service's user, in a process that worker.ts has started. */
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { Socket } from 'node:net';
import { join } from 'node:path';
import { type RoleName } from '../installer/layout';

/** The descriptor of the connection to the parent. */
const PARENT = 3;

export interface InstalledTarget {
  readonly role: RoleName;
  /** The name of the unit, such as `secagg-join.service`. */
  readonly unit: string;
  readonly directory: string;
  /** The `ActiveState` of the role's units. Root has read it, because the service's user may be unable to. */
  readonly states: Readonly<Record<string, string | undefined>>;
}

export interface WorkerContext {
  /** Absent if the user has selected the target. */
  readonly target?: InstalledTarget;
  /** The installed unit in whose directory the command works. */
  readonly unit?: string;
  readonly workingDirectory: string;
  /** See `Output.columns`. */
  readonly columns?: number;
  /** True if the user's next commands need `sudo`. */
  readonly usesSudo: boolean;
}

let context: WorkerContext | undefined;
let parent: Socket | undefined;

export const getWorkerContext = (): WorkerContext | undefined => context;

/** Returns the installed service if the command works on it because nothing else has selected a target. */
export const getInstalledTarget = (): InstalledTarget | undefined => context?.target;

/** Enters the service's directory, which root must not do for this process, because the path may contain links. */
export function becomeWorker(encoded: string): void {
  context = JSON.parse(encoded) as WorkerContext;
  process.umask(0o077);
  parent = new Socket({ fd: PARENT }).unref().resume();
  for (const event of ['close', 'error']) parent.once(event, () => process.exit(1));
  try {
    process.chdir(context.workingDirectory);
  } catch {
    // The paths on the command line are absolute, so a private directory such as /root is not needed.
  }
  if (context.target?.role !== 'node') return;
  // A node that has not joined yet has no configuration, which the commands explain.
  const config = join(context.target.directory, 'router-node.json');
  if (existsSync(config)) process.env.SECAGG_CONFIG ||= config;
}

/** Waits until the files that this command has written so far are at the paths on the command line. */
export async function flushFiles(): Promise<void> {
  if (!parent) return;
  parent.ref().write('\n');
  await once(parent, 'data');
  parent.unref();
}
