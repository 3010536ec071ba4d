/** Helpers for checking arguments. */
import { DpNoiseError } from './errors';

/** Returns whether a value is a safe integer of at least `least`. */
export const isCount = (value: number, least = 1): boolean => Number.isSafeInteger(value) && value >= least;

/** Builds the error for an argument that is out of range. The error contains the value, so never pass a secret. */
export function invalid(name: string, expected: string, value: unknown): DpNoiseError {
  const actual = typeof value === 'number' ? value : typeof value === 'bigint' ? `${value}n` : JSON.stringify(value);
  return new DpNoiseError('invalid', `invalid ${name}: expected ${expected}, got ${actual}`, { [name]: value });
}
