/** Operations on numbers and lists that the priors and routing share. */

export const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

/** Groups items by name, in order of first appearance. */
export function groupBy<T>(items: Iterable<T>, getName: (item: T) => string): Map<string, T[]> {
  const groups = new Map<string, T[]>();
  for (const item of items) {
    const group = groups.get(getName(item));
    if (group) group.push(item);
    else groups.set(getName(item), [item]);
  }
  return groups;
}
