import { pause } from '@secagg/coordinator-api/http/backoff';
import { type BackgroundTasks } from '@secagg/host/tasks/background-tasks';
import { type Task } from '@secagg/host/tasks/task-conditions';
import { MINUTE_MS } from '@secagg/schema/internal/time-units';

/** A crash loses the updates of at most this interval. Saving each would add a disk write to every request. */
const SAVE_INTERVAL_MS = MINUTE_MS;

/** Calls `save` immediately, then regularly, and once more when the signal aborts. */
export async function saveRegularly(
  task: Task,
  tasks: BackgroundTasks,
  signal: AbortSignal,
  save: () => Promise<void>,
): Promise<void> {
  await tasks.attempt(task, save);
  do {
    await pause(SAVE_INTERVAL_MS, signal).catch(() => undefined);
    await tasks.attempt(task, save);
  } while (!signal.aborted);
}
