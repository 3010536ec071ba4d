/** Tracks the outcomes of a service's background tasks, and determines which of them keep failing. */
import { type Actor, type Condition } from '@secagg/conditions/condition';
import { SecaggError } from '@secagg/schema';
import { type Logger } from 'pino';
import { getErrorMessage } from '../faults';
import { type Task, taskFailing } from './task-conditions';

/** A task keeps failing once it has failed this often in a row, and for this long. An outage is known sooner. */
const MIN_FAILURES = 3;
const MIN_FAILING_MS = 60_000;
/** Every task is retried sooner than this, so work without a later failure was abandoned or was done elsewhere. */
const FORGET_AFTER_MS = 600_000;
const MAX_CAUSE_LENGTH = 300;

/** The consecutive failures of one task on one subject. Its times are from the monotonic clock. */
interface Streak {
  readonly task: Task;
  readonly firstMs: number;
  lastMs: number;
  failures: number;
  error: unknown;
  isLogged: boolean;
}

export interface TaskFailure {
  readonly error: unknown;
  /** Whether this failure was the first of its streak to be logged. */
  readonly isFirstLogged: boolean;
  /** Whether the task now has the condition `task_failing`. */
  readonly isPersistent: boolean;
}

/**
 * A `subject`, such as a round's key, separates the independent pieces of a task's work. A success clears only the
 * failures of its own subject. Nothing here affects when or how a task runs.
 */
export class TaskHealth {
  private readonly streaks = new Map<string, Streak>();
  private readonly listeners: ((failure: TaskFailure) => void)[] = [];
  private isOutage: (error: unknown) => boolean = () => false;

  constructor(private readonly log: Pick<Logger, 'info' | 'warn' | 'error'>) {}

  /** @param isOutage Returns whether an outage that the service currently reports explains a task's error. */
  ignoreOutages(isOutage: (error: unknown) => boolean): void {
    this.isOutage = isOutage;
  }

  /** Registers a listener for every failure that no outage explains. */
  onFailure(listener: (failure: TaskFailure) => void): void {
    this.listeners.push(listener);
  }

  recordSuccess(task: Task, subject?: string): void {
    const key = getTaskKey(task, subject);
    const streak = this.streaks.get(key);
    if (streak && (streak.isLogged || isPersistent(streak)))
      this.log.info({ task: task.name, subject }, 'a background task has recovered');
    this.streaks.delete(key);
  }

  recordFailure(task: Task, error: unknown, subject?: string): void {
    const key = getTaskKey(task, subject);
    if (this.isOutage(error)) {
      this.streaks.delete(key);
      return;
    }
    const nowMs = performance.now();
    this.forgetOldStreaks(nowMs);
    const streak = this.streaks.get(key) ?? {
      task,
      firstMs: nowMs,
      lastMs: nowMs,
      failures: 0,
      error,
      isLogged: false,
    };
    this.streaks.set(key, streak);
    const wasPersistent = isPersistent(streak);
    Object.assign(streak, { lastMs: nowMs, failures: streak.failures + 1, error });

    const isFirstLogged = !streak.isLogged && !mayBeOutage(error);
    streak.isLogged ||= isFirstLogged;
    const fields = { task: task.name, subject, detail: describeCause(error) };
    if (isFirstLogged) this.log.error({ ...fields, error }, 'a background task failed');
    if (isPersistent(streak) && !wasPersistent) this.log.warn(fields, `a task keeps failing, so ${task.impact}`);
    for (const listener of this.listeners) listener({ error, isFirstLogged, isPersistent: isPersistent(streak) });
  }

  /**
   * Returns one condition for each task that keeps failing.
   * @param withCause Whether the reader may see error messages, which can name hosts and files.
   */
  listConditions(owner: Actor, withCause = true): Condition[] {
    this.forgetOldStreaks(performance.now());
    const conditions = new Map<string, Condition>();
    for (const streak of this.streaks.values()) {
      const { task, error, firstMs, lastMs } = streak;
      if (conditions.has(task.name) || !isPersistent(streak) || this.isOutage(error)) continue;
      const cause = withCause ? describeCause(error) : undefined;
      const condition = taskFailing({ task, owner, failingMs: lastMs - firstMs, cause });
      conditions.set(task.name, { ...condition, supersedes: task.supersedes ?? [] });
    }
    return [...conditions.values()];
  }

  private forgetOldStreaks(nowMs: number): void {
    for (const [key, { lastMs }] of this.streaks) if (nowMs - lastMs > FORGET_AFTER_MS) this.streaks.delete(key);
  }
}

export const getTaskKey = ({ name }: Task, subject = ''): string => `${name} ${subject}`;

const isPersistent = ({ failures, firstMs, lastMs }: Streak): boolean =>
  failures >= MIN_FAILURES && lastMs - firstMs >= MIN_FAILING_MS;

/** These errors may be the start of an outage that the service will report, so only a lasting one is logged. */
const mayBeOutage = (error: unknown): boolean =>
  error instanceof SecaggError &&
  (error.code === 'unavailable' || error.code === 'stale_documents' || error.details.status !== undefined);

/** Returns the message and the code of the innermost cause, on one line. */
function describeCause(error: unknown): string {
  if (error instanceof Error && error.cause instanceof Error) return describeCause(error.cause);
  const { code } = Object(error) as { code?: unknown };
  const message = getErrorMessage(error)
    .slice(0, MAX_CAUSE_LENGTH)
    .replace(/[\p{Cc}\p{Cf}]/gu, ' ');
  return typeof code === 'string' && !message.includes(code) ? `${message} (${code})` : message;
}
