import { type ProblemCode, SecaggError } from '@secagg/schema';
import { checkBytes } from '@secagg/schema/internal/bytes';

/** Throws a SecaggError with this code unless `bytes` has the expected length. `name` describes the bytes. */
export function checkLength(
  name: string,
  bytes: Uint8Array,
  expected: number,
  code: ProblemCode,
  details?: SecaggError['details'],
): void {
  checkBytes(name, bytes);
  const { length } = bytes;
  if (length !== expected)
    throw new SecaggError(code, `invalid ${name}: expected ${expected} bytes, got ${length}`, details);
}
