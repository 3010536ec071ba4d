import { SecaggError } from '@secagg/schema';
import { decodeCanonical, encodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';

/**
 * Returns one copy of a value for each of its fields, in which only that field differs. It also alters each field of
 * an encoded `body`, and shortens each list. The changes are minimal, so most copies still match their schema.
 */
export function listAlterations<T>(value: T, path = ''): [path: string, altered: T][] {
  return alter(value, path) as [string, T][];
}

function alter(value: unknown, path: string): [string, unknown][] {
  if (typeof value === 'number') return [[path, value === Number.MAX_SAFE_INTEGER ? value - 1 : value + 1]];
  if (typeof value === 'boolean') return [[path, !value]];
  if (typeof value === 'string') return [[path, value.slice(0, -1) + (value.endsWith('0') ? '1' : '0')]];
  if (value instanceof Uint8Array) {
    if (path.endsWith('.body'))
      return alter(decodeCanonical(value), path).map(([at, body]) => [at, encodeCanonical(body)]);
    return [0, value.length - 1].map((index) => [`${path}[${index}]`, value.with(index, value[index] ^ 1)]);
  }
  if (typeof value !== 'object' || value === null) throw new Error(`cannot alter ${path}, which is ${String(value)}`);
  const copies = Object.entries(value).flatMap(([name, field]) =>
    alter(field, `${path}.${name}`).map(([at, altered]): [string, unknown] => [
      at,
      Array.isArray(value) ? value.with(Number(name), altered) : { ...value, [name]: altered },
    ]),
  );
  if (Array.isArray(value) && value.length > 0) copies.push([`${path}.length`, value.slice(0, -1)]);
  return copies;
}

/**
 * Returns the paths of the fields whose alteration `verify` accepts. It verifies the genuine value before each
 * alteration to warm any cache, and tries each alteration twice, because a cache could also record a rejected value.
 * @param verify rejects a value by returning false or by throwing a SecaggError
 */
export function listAccepted<T>(genuine: T, verify: (value: T) => unknown): string[] {
  const accepts = (value: T): boolean => {
    try {
      return verify(value) !== false;
    } catch (error) {
      if (error instanceof SecaggError) return false;
      throw error;
    }
  };
  return listAlterations(genuine).flatMap(([path, altered]) => {
    expect(verify(genuine)).not.toBe(false);
    return accepts(altered) || accepts(altered) ? [path] : [];
  });
}
