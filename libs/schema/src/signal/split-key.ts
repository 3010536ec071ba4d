/**
 * Splits a model–task key at its last colon, because a model may contain colons but a task may not. Unlike
 * `splitSignalKey`, it does not validate the key and never throws. The pages bundle it, so it must not depend on zod.
 *
 * If the text has no colon, all of it is the task, and the model is meaningless.
 */
export function splitKey(key: string): { model: string; task: string } {
  const colon = key.lastIndexOf(':');
  return { model: key.slice(0, colon), task: key.slice(colon + 1) };
}
