/** Selects the releases, and the versions of Node.js and LiteLLM, that a spec repeats its tests with. */

/**
 * Returns the first and the last of some ordered versions. The scheduled tier sets `TEST_VERSIONS` to `between`, which
 * selects the others instead, or the last one if there are no others. The value `all` selects every version.
 * @throws if `TEST_VERSIONS` has another value
 */
export function selectVersions<Version>(
  versions: readonly Version[],
  selection: string | undefined = process.env.TEST_VERSIONS,
): Version[] {
  if (selection === undefined) return versions.filter((_, i) => i === 0 || i === versions.length - 1);
  if (selection === 'between') return versions.length > 2 ? versions.slice(1, -1) : versions.slice(-1);
  if (selection === 'all') return [...versions];
  throw new Error(`invalid TEST_VERSIONS: expected between or all, got ${selection}`);
}
