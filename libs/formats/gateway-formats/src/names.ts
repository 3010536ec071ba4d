/** Maps model and task names to the fleet's names, and detects the task of requests that specify none. */
import { joinKey } from '@secagg/schema/internal/signal/key';
import { findTask } from '@secagg/tasks';
import { type Aliases } from './aliases';
import { type FormatSettings } from './settings';

/** Whether the caller specified the task, the node detected it, or the default applies. */
export type TaskOrigin = 'given' | 'found' | 'default';

interface NamedTask {
  readonly task: string;
  readonly origin: TaskOrigin;
}

/** The inputs to task detection. None of them is stored. */
interface TaskHints {
  /** Chat messages, Responses API input or a prompt. The value has not been validated. */
  readonly messages?: unknown;
  /** The task that the node detected when it ranked this request. */
  readonly found?: string | undefined;
}

export interface Names {
  readonly aliases: Aliases;
  /** Resolves the model and task of a reported request. A `given` task takes precedence over detection. */
  of(model: string | null, given: string | undefined, hints?: TaskHints): NamedTask & { readonly model: string | null };
  /** Resolves the task of a request that will go to one of `models`, which use the gateway's names. */
  task(models: readonly string[], given: string | undefined, hints?: TaskHints): NamedTask;
}

/** @param isListed Whether the catalogue contains a model–task pair. In a fleet, only listed tasks are detected. */
export function createNames(
  aliases: Aliases,
  { defaultTask, foundTasks, standalone }: Pick<FormatSettings, 'defaultTask' | 'foundTasks' | 'standalone'>,
  isListed: (key: string) => boolean,
): Names {
  const wanted = foundTasks.filter((name) => name !== 'none');
  const task: Names['task'] = (models, given, { messages, found } = {}) => {
    if (given !== undefined) return { task: aliases.task(given), origin: 'given' };
    const isTaskListed = (name: string): boolean =>
      standalone === true
        ? wanted.some((task) => task === name)
        : models.some((model) => isListed(joinKey(aliases.model(model), aliases.task(name))));
    // `findTask` does not read the text if the catalogue lists none of the wanted tasks.
    const detected = found ?? findTask(messages, wanted.filter(isTaskListed));
    return detected !== undefined && isTaskListed(detected)
      ? { task: aliases.task(detected), origin: 'found' }
      : { task: aliases.task(defaultTask), origin: 'default' };
  };
  return {
    aliases,
    task,
    of: (model, given, hints) => ({
      model: model === null ? null : aliases.model(model),
      ...task(model === null ? [] : [model], given, hints),
    }),
  };
}
