/** Finds the secrets that a function leaves in memory, including those in arrays that it no longer references. */
import crypto from 'node:crypto';

type AnyFunction = (...args: unknown[]) => unknown;
/** A match of this many random bytes is no coincidence. */
const FRAGMENT_BYTES = 16;

const viewBytes = ({ buffer, byteOffset, byteLength }: ArrayBufferView): Buffer =>
  byteLength === 0 ? Buffer.alloc(0) : Buffer.from(buffer, byteOffset, byteLength);

export const isWiped = (array: ArrayBufferView): boolean => !viewBytes(array).some(Boolean);

export interface MemoryTrace<T> {
  readonly result: T;
  /** Every typed array that the function created, copied to or sliced, or received from `node:crypto`. */
  readonly arrays: readonly ArrayBufferView[];
  /** Copies of the keys of the function's HMACs and ciphers, of its keystreams, and of the boxes that it decrypted. */
  readonly keyMaterial: readonly Uint8Array[];
  /** Describes the arrays that now contain the start or the end of a secret, apart from the secrets themselves. */
  findCopies(...secrets: readonly Uint8Array[]): string[];
}

/** Runs a synchronous function, and retains its arrays. It cannot see the copies of native code, or strings. */
export function traceMemory<T>(work: () => T): MemoryTrace<T> {
  const seen = new Set<ArrayBufferView>();
  const keyMaterial: Uint8Array[] = [];
  const restorers: (() => void)[] = [];
  const Bytes = Uint8Array;
  const copyKey = (key: unknown): void => {
    if (ArrayBuffer.isView(key) && key.byteLength >= FRAGMENT_BYTES) keyMaterial.push(new Bytes(viewBytes(key)));
  };

  function observe(owner: object, name: string, onCall?: (args: unknown[], result: unknown) => void): void {
    const original = Reflect.get(owner, name) as AnyFunction;
    const record = <Result>(self: unknown, args: unknown[], result: Result): Result => {
      for (const value of [self, result]) if (ArrayBuffer.isView(value)) seen.add(value);
      onCall?.(args, result);
      return result;
    };
    const proxy = new Proxy(original, {
      apply: (target, self, args) => record(self, args, Reflect.apply(target, self, args)),
      construct: (target, args) => record(undefined, args, Reflect.construct(target, args) as object),
    });
    Reflect.set(owner, name, proxy);
    restorers.push(() => Reflect.set(owner, name, original));
  }

  // In Jest, some kinds of array belong to the spec's realm and others to the realm of Node.js.
  const kinds = [Uint8Array, Int32Array, Float64Array, BigUint64Array];
  for (const prototype of new Set(kinds.map((kind) => Object.getPrototypeOf(kind.prototype) as object)))
    for (const method of ['set', 'slice', 'map']) observe(prototype, method);
  for (const { name } of kinds) observe(globalThis, name);
  const getPrototype = (name: string): object => (Reflect.get(crypto, name) as { prototype: object }).prototype;
  observe(Buffer, 'concat');
  observe(crypto, 'diffieHellman');
  observe(crypto, 'createHmac', ([, key]) => copyKey(key));
  observe(crypto, 'createCipheriv', ([, key]) => copyKey(key));
  observe(crypto, 'createDecipheriv', ([, key]) => copyKey(key));
  observe(getPrototype('Hash'), 'digest');
  observe(getPrototype('Hmac'), 'digest');
  observe(getPrototype('Decipheriv'), 'update', (_, plaintext) => copyKey(plaintext));
  observe(getPrototype('Cipheriv'), 'update', ([input], output) => {
    // The encryption of zeros is a keystream.
    if (isWiped(input as Uint8Array)) copyKey(output);
  });

  try {
    const result = work();
    const arrays = [...seen];
    return { result, arrays, keyMaterial, findCopies: (...secrets) => findCopies(arrays, secrets) };
  } finally {
    for (const restore of restorers) restore();
  }
}

function findCopies(arrays: readonly ArrayBufferView[], secrets: readonly Uint8Array[]): string[] {
  if (secrets.length === 0 || secrets.some(isWiped)) throw new Error('expected copies of secrets that are not wiped');
  const fragments = secrets
    .map(viewBytes)
    .flatMap((secret) => [secret.subarray(0, FRAGMENT_BYTES), secret.subarray(-FRAGMENT_BYTES)]);
  return arrays
    .filter((array) => !secrets.includes(array as Uint8Array) && !isWiped(array))
    .filter((array) => fragments.some((fragment) => viewBytes(array).includes(fragment)))
    .map((array) => `${array.constructor.name} of ${array.byteLength} bytes`);
}
