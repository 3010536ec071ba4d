import { type ProblemCode, SecaggError } from '@secagg/schema';

/** Throws a SecaggError with this code unless `bytes` has the expected length. `name` describes the bytes. */
export function checkLength(
  name: string,
  { length }: Uint8Array,
  expected: number,
  code: ProblemCode,
  details?: SecaggError['details'],
): void {
  if (length !== expected)
    throw new SecaggError(code, `invalid ${name}: expected ${expected} bytes, got ${length}`, details);
}
