/**
 * Options for `safeParse` that report an absent field as missing, rather than as having the wrong type. A schema's own
 * error messages take precedence.
 */
export const missingFieldMessage = {
  error: ({ input, expected }: { readonly input?: unknown; readonly expected?: unknown }): string | undefined => {
    if (input === undefined) return 'is missing';
    // JSON has no such numbers, so they arrive as strings.
    const isNonFinite = input === 'NaN' || input === 'Infinity' || input === '-Infinity';
    return isNonFinite && expected === 'number' ? `expected a finite number, got ${input}` : undefined;
  },
};

/**
 * Removes `null` members from the objects in a JSON value, down to `depth` levels, because clients often send null for
 * an absent field. Array elements are preserved. Returns the same value if there is nothing to remove.
 */
export function withoutNulls(value: unknown, depth = 1): unknown {
  if (!hasNullMember(value, depth)) return value;
  if (Array.isArray(value)) return value.map((element) => withoutNulls(element, depth - 1));
  const members = Object.entries(value).filter(([, member]) => member !== null);
  return Object.fromEntries(members.map(([name, member]) => [name, withoutNulls(member, depth - 1)]));
}

function hasNullMember(value: unknown, depth: number): value is object {
  if (depth === 0 || typeof value !== 'object' || value === null) return false;
  if (Array.isArray(value)) return value.some((element) => hasNullMember(element, depth - 1));
  // This runs for every observation, and a loop is several times faster than `Object.values`.
  for (const name in value) {
    const member: unknown = value[name as keyof object];
    if (typeof member === 'object' && (member === null || hasNullMember(member, depth - 1))) return true;
  }
  return false;
}

const MAX_PATH_LENGTH = 200;
const MAX_MESSAGE_LENGTH = 300;

const shorten = (text: string, length: number): string => (text.length > length ? `${text.slice(0, length)}…` : text);

/** Describes the first issue of a failed validation. The texts are shortened, because they can quote the input. */
export function describeFirstIssue(error: {
  readonly issues: readonly { readonly path: readonly PropertyKey[]; readonly message: string }[];
}): { path: string; message: string } {
  const [{ path, message }] = error.issues;
  return { path: shorten(path.map(String).join('.'), MAX_PATH_LENGTH), message: shorten(message, MAX_MESSAGE_LENGTH) };
}
