/**
 * Run-time checks for the types of arguments. `Uint8Array.set` turns text into zeros, so without them a caller in plain
 * JavaScript could sign or encrypt the wrong value and get a result that looks valid.
 */
import { type RandomBytes } from './ids';
import { SecaggError } from './problems';

/** Returns whether a value is a Uint8Array, which includes a Buffer and an array from another realm. */
export const isBytes = (value: unknown): value is Uint8Array =>
  value instanceof Uint8Array ||
  (ArrayBuffer.isView(value) && (value as Uint8Array)[Symbol.toStringTag] === 'Uint8Array');

/** The message has only the value's type, because the value may be a secret. */
export function createTypeError(name: string, expected: string, value: unknown): SecaggError {
  const actual = typeof value === 'object' ? Object.prototype.toString.call(value).slice(8, -1) : typeof value;
  return new SecaggError('invalid', `invalid ${name}: expected ${expected}, got ${actual}`, { path: name });
}

/** @throws SecaggError `invalid`, naming the argument, unless the value is an object. */
export function checkObject(name: string, value: unknown): void {
  if (typeof value !== 'object' || value === null) throw createTypeError(name, 'an object', value);
}

/** @throws SecaggError `invalid`, naming the argument, unless the value is a function. */
export function checkFunction(name: string, value: unknown): void {
  if (typeof value !== 'function') throw createTypeError(name, 'a function', value);
}

/** @throws SecaggError `invalid`, naming the argument, unless the value is an AbortSignal or is absent. */
export function checkAbortSignal(name: string, value: unknown): void {
  if (value === undefined || value === null || typeof (value as AbortSignal).throwIfAborted === 'function') return;
  throw createTypeError(name, 'an AbortSignal', value);
}

/** @throws SecaggError `invalid`, naming the argument, unless the value is an array. */
export function checkArray(name: string, value: unknown): void {
  if (!Array.isArray(value)) throw createTypeError(name, 'an array', value);
}

/** @throws SecaggError `invalid`, naming the argument, unless the value is an array or another iterable object. */
export function checkIterable(name: string, value: unknown): void {
  if (typeof value !== 'object' || value === null || !(Symbol.iterator in value))
    throw createTypeError(name, 'an array or another iterable', value);
}

/** @throws SecaggError `invalid`, naming the argument, unless the value is a Uint8Array. */
export function checkBytes(name: string, value: unknown): void {
  if (!isBytes(value)) throw createTypeError(name, 'a Uint8Array', value);
}

/** @throws SecaggError `invalid`, naming the argument, unless the value is an array of Uint8Arrays. */
export function checkByteList(name: string, list: unknown): void {
  if (!Array.isArray(list)) throw createTypeError(name, 'an array of Uint8Arrays', list);
  for (let i = 0; i < list.length; i++)
    if (!isBytes(list[i])) throw createTypeError(`${name}[${i}]`, 'a Uint8Array', list[i]);
}

/** @throws SecaggError `invalid` if the source returns another type, such as text or a promise. */
export function drawBytes(random: RandomBytes, length: number): Uint8Array {
  checkFunction('random', random);
  const bytes = random(length);
  checkBytes('result of random', bytes);
  return bytes;
}
