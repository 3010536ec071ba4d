/** Decides which database is locked or fails a commit next. The sequence depends only on the seed. */
import { type UnsafeDraw } from '@secagg/test-support/random';
import { type CrashFleet } from '@secagg/testbed/crashes/crash-fleet';
import { type CommitError } from './failing-commits';

export interface StoreFault {
  /** The name of the process. */
  readonly name: string;
  readonly database: string;
  readonly kind: 'lock' | CommitError;
  /** The delay before a lock, and how long it is held, in milliseconds. */
  readonly afterMs: number;
  readonly lockMs: number;
  /** The number of commits that succeed before one fails. */
  readonly afterCommits: number;
  /** If set, only the commits that add a row to this table count. */
  readonly table: string | undefined;
}

const DISK_ERRORS = ['SQLITE_FULL', 'SQLITE_IOERR_FSYNC'] as const;
/**
 * No other process can lock `observations.db` or `committee.db`, because a node opens them exclusively. Only the
 * coordinator and the node's worker thread continue after SQLITE_BUSY at a commit.
 */
const TARGETS: readonly (readonly [database: string, kinds: readonly StoreFault['kind'][], table?: string])[] = [
  ['coordinator.db', ['lock']],
  // Members repeat most steps that the coordinator loses, but a node sends no contribution again after its receipt.
  ['coordinator.db', ['SQLITE_BUSY'], 'contributions'],
  ['coordinator.db', DISK_ERRORS],
  ['router.db', ['lock']],
  ['router.db', DISK_ERRORS],
  ['observations.db', ['SQLITE_BUSY']],
  ['observations.db', DISK_ERRORS],
  ['committee.db', DISK_ERRORS],
  // The faults that stop no process occur twice, because a round rarely survives several restarts.
  ['coordinator.db', ['lock']],
  ['coordinator.db', ['SQLITE_BUSY']],
  ['router.db', ['lock']],
  ['observations.db', DISK_ERRORS],
];
const MAX_DELAY_MS = 1500;
/** The coordinator commits much more often than a node. */
const COMMITS_TO_DRAW_FROM = { coordinator: 8, node: 3 };
/** The longest lock outlasts the five seconds for which a service waits. */
const LOCKS_MS = [50, 300, 1000, 3000, 6000];

/** Uses the targets in rotation, so that even a short run covers all of them. */
export function drawStoreFaults(fleet: CrashFleet, draw: UnsafeDraw, length: number): StoreFault[] {
  return Array.from({ length }, (_, index) => {
    const [database, kinds, table] = TARGETS[index % TARGETS.length];
    const nodes = database === 'committee.db' ? fleet.members : fleet.routers;
    const name = database === 'coordinator.db' ? 'coordinator' : draw.pick<string>(nodes);
    const afterCommits = draw.below(COMMITS_TO_DRAW_FROM[name === 'coordinator' && !table ? name : 'node']);
    const lock = { afterMs: draw.below(MAX_DELAY_MS), lockMs: draw.pick(LOCKS_MS) };
    return { name, database, kind: draw.pick(kinds), afterCommits, table, ...lock };
  });
}
