/** Helpers for checking arguments. */
import { DpNoiseError } from './errors';

/** Returns whether a value is a safe integer of at least `least`. */
export const isCount = (value: number, least = 1): boolean => Number.isSafeInteger(value) && value >= least;

/** Builds the error for an argument that is out of range. The error contains the value, so never pass a secret. */
export function invalid(name: string, expected: string, value: unknown): DpNoiseError {
  const actual = typeof value === 'number' ? value : typeof value === 'bigint' ? `${value}n` : JSON.stringify(value);
  return new DpNoiseError('invalid', `invalid ${name}: expected ${expected}, got ${actual}`, { [name]: value });
}

/**
 * Rejects text, NaN and missing values. Comparisons convert them silently, which could skip a charge or a limit.
 * @throws DpNoiseError `invalid`
 */
export function assertNumber(name: string, value: unknown): void {
  if (typeof value !== 'number' || Number.isNaN(value)) throw invalid(name, 'a number', value);
}

/** Returns the name of a value's built-in type, such as `Uint8Array`, even for a value from another realm. */
export const getTypeName = (value: unknown): string => Object.prototype.toString.call(value).slice(8, -1);

/** @throws DpNoiseError `invalid` unless the value is an object. The error never includes the value. */
export function assertObject(name: string, value: unknown): void {
  if (typeof value === 'object' && value !== null) return;
  throw new DpNoiseError('invalid', `invalid ${name}: expected an object, got ${getTypeName(value)}`, { path: name });
}

/** @throws DpNoiseError `invalid` unless the value is a function */
export function assertFunction(name: string, value: unknown): void {
  if (typeof value === 'function') return;
  throw new DpNoiseError('invalid', `invalid ${name}: expected a function, got ${getTypeName(value)}`, { path: name });
}

/**
 * Checks the type of an array. The error never includes the value, which may be a secret.
 * @param types The names of the accepted types. The message shows the first.
 * @throws DpNoiseError `invalid`
 */
export function assertArray(name: string, value: unknown, types: readonly string[]): void {
  const actual = getTypeName(value);
  if (!types.includes(actual) || !(ArrayBuffer.isView(value) || Array.isArray(value)))
    throw new DpNoiseError('invalid', `invalid ${name}: expected ${types[0]}, got ${actual}`, { path: name });
}

export const BYTE_ARRAYS = ['Uint8Array'];
/** The arrays that can store any 32-bit integer. A narrower one would truncate the noise. */
export const VECTOR_ARRAYS = ['Float64Array', 'Int32Array', 'Array'];
