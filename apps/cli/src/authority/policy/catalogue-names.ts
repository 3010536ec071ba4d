/** Validates and edits the lists of models and tasks whose combinations form a cluster's catalogue. */
import { formatSuggestion, lookAlike } from '@secagg/host/settings/text-value';
import { MAX_LAYOUT_KEYS } from '@secagg/schema/internal/layout/layout';
import { DEFAULT_TASKS } from '@secagg/schema/internal/layout/round-defaults';
import { signalKeySchema } from '@secagg/schema/internal/signal/key';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import { CommandError, UsageError } from '../../base/output';

export type NameKind = 'model' | 'task';

/** @throws UsageError if the combinations are not a valid catalogue */
export function checkCatalogue(models: readonly string[], tasks: readonly string[] = DEFAULT_TASKS): void {
  const pair = tasks.find((task) => task.includes(':'));
  if (pair !== undefined)
    throw new UsageError(`invalid task ${pair}: a task must not contain ":"; pass its name without the model`);
  const size = models.length * tasks.length;
  if (size > MAX_LAYOUT_KEYS)
    throw new UsageError(`the models and tasks form ${size} pairs (limit: ${MAX_LAYOUT_KEYS})`);
  for (const key of models.flatMap((model) => tasks.map((task) => `${model}:${task}`))) {
    if (isWatchKey(key)) throw new UsageError(`the task of ${key} is reserved for watched models`);
    const { error } = signalKeySchema.safeParse(key);
    if (error) throw new UsageError(`the pair ${JSON.stringify(key)} ${error.issues[0].message}`);
  }
}

/** The common tags of Ollama and OpenRouter that have no digit, as in `llama3:latest`. */
const MODEL_TAGS = /^(latest|instruct|mini|cloud|free|beta|nitro|floor|online|thinking|extended|exacto)$/;

/** Tags such as `8b` and the ids of fine-tuned models have digits or capitals, which the names of tasks rarely have. */
function hasTaskSuffix(model: string, tasks: readonly string[]): boolean {
  const suffix = /:([^:]+)$/.exec(model)?.[1];
  return suffix !== undefined && (tasks.includes(suffix) || (/^[a-z_-]+$/.test(suffix) && !MODEL_TAGS.test(suffix)));
}

/**
 * Warns about names that are probably several names, or model–task pairs. They are not rejected, because a real name
 * can contain a space or a colon.
 * @param tasks the tasks that the same command lists
 */
export function warnAboutNames(kind: NameKind, names: readonly string[] = [], tasks: readonly string[] = []): string[] {
  const warnings = names
    .filter((name) => /\s/.test(name))
    .map(
      (name) =>
        `"${name}" counts as one ${kind}; to list several, separate them with commas: ${name.split(/\s+/).join()}`,
    );
  const pairs = kind === 'model' ? names.filter((name) => hasTaskSuffix(name, tasks)) : [];
  if (pairs.length > 0)
    warnings.push(
      `the text after the colon counts as part of the model's name in ${pairs.join(', ')}; if it is a task, pass ` +
        'only the model, and list the task with --tasks or secagg cluster add-task',
    );
  return warnings;
}

/** @param isNew whether to accept a name that differs from an existing name only in case or spacing */
export function addNames(kind: NameKind, before: readonly string[], added: readonly string[], isNew = false): string[] {
  for (const name of isNew ? [] : added) {
    const alike = before.includes(name) ? undefined : lookAlike(name, before);
    if (alike !== undefined)
      throw new CommandError(
        `a ${kind} named ${alike} already exists; pass --new to add ${name} as a separate ${kind}`,
      );
  }
  return [...new Set([...before, ...added])];
}

export function removeNames(kind: NameKind, before: readonly string[], removed: readonly string[]): string[] {
  const unknown = removed.find((name) => !before.includes(name));
  if (unknown !== undefined) throw new CommandError(`unknown ${kind} ${unknown}${formatSuggestion(unknown, before)}`);
  return before.filter((name) => !removed.includes(name));
}
