/**
 * Runs `work` with a signal that aborts as soon as either signal does. When `work` finishes, nothing remains attached
 * to a signal that lasts as long as the process. `AbortSignal.any` would retain its result if `work` left a listener.
 */
export async function withEitherSignal<T>(
  first: AbortSignal,
  second: AbortSignal,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const sources = [first, second];
  for (const source of sources) source.throwIfAborted();
  const either = new AbortController();
  const abort = (): void => either.abort(first.aborted ? first.reason : second.reason);
  for (const source of sources) source.addEventListener('abort', abort);
  try {
    return await work(either.signal);
  } finally {
    for (const source of sources) source.removeEventListener('abort', abort);
  }
}
