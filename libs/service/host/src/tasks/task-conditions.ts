/** Declares the condition of a background task that keeps failing. */
import { type Actor, defineCondition } from '@secagg/conditions/condition';
import { formatDuration } from '@secagg/schema/internal/format-duration';

/** Describes a periodic or retried task to the owner of its service. */
export interface Task {
  /** A stable name in snake case, for the status and the log. */
  readonly name: string;
  /** A clause that states what does not happen while the task fails. */
  readonly impact: string;
  /** The check that the owner should make, if the cause is unlikely to be the service's database. */
  readonly remedy?: string;
  /** The reasons of conditions that report the same failure immediately, but without its cause. */
  readonly supersedes?: readonly string[];
  /** The longest delay before a retry, if that must be shorter than half a minute. */
  readonly maxRetryMs?: number;
}

interface Facts {
  readonly task: Task;
  readonly owner: Actor;
  readonly failingMs: number;
  /** Undefined if the reader may not see it. */
  readonly cause: string | undefined;
}

const CHECK_DATABASE =
  "check the database's free space and permissions, and undo any change that was made to its tables by hand";

export const taskFailing = defineCondition<Facts>({
  reason: 'task_failing',
  title: 'A background task is failing',
  summary: 'A [background task](#background-tasks) has been failing for at least a minute.',
  severity: 'due',
  detail: ({ task, failingMs, cause }) =>
    `the background task ${task.name} has been failing for ${formatDuration(failingMs, 'elapsed')}, so ${task.impact}; ` +
    (cause === undefined ? "the service's log has the cause" : `the cause is: ${cause}`),
  remedies: ({ task, owner }) => [
    { actor: owner, text: `${task.remedy ?? CHECK_DATABASE}; the task then resumes without a restart` },
    { actor: owner, text: "if the cause is a bug, report it with the service's log" },
  ],
});
