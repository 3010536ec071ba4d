/**
 * Caches a computation over the latest `count` rounds until the list of rounds is replaced. The page polls for such
 * values, and the worker thread that computes them also serves the send slot.
 */
export function cachePerRound<Value extends object>(
  listRounds: () => readonly unknown[],
  compute: (count: number) => Value,
): { readonly read: (count: number) => Value; readonly clear: () => void } {
  const caches = new WeakMap<object, Map<number, Value>>();
  const read = (count: number): Value => {
    const rounds = listRounds();
    const byCount = caches.get(rounds) ?? new Map<number, Value>();
    const value = byCount.get(count) ?? compute(count);
    caches.set(rounds, byCount.set(count, value));
    return value;
  };
  return { read, clear: () => void caches.delete(listRounds()) };
}
