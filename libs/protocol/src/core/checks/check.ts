/**
 * Helpers that tag each rejection with the name of the check that failed.
 *
 * Many checks share a problem code, and the adversary tests disable each one by name. Production code has no switch for
 * this. In test bundles, a file in a `without-checks` directory replaces exports of the module at the same path, so you
 * must move both together. Only the adversary tests detect when the two diverge.
 */
import { type Bytes, type Message, type ProblemCode, SecaggError, type Signed } from '@secagg/schema';
import { openDocument } from '../wire/documents';
import { type CheckName } from './names';

export type { CheckName } from './names';

type Details = SecaggError['details'];

/** Throws a SecaggError with the name of the check in `details.check`. */
export function reject(check: CheckName, code: ProblemCode, message: string, details: Details = {}): never {
  throw new SecaggError(code, message, { ...details, check });
}

/** Throws a SecaggError tagged with the name of the check if the condition is false. */
export function ensure(
  check: CheckName,
  holds: boolean,
  code: ProblemCode,
  message: string,
  details: Details = {},
): asserts holds {
  if (!holds) reject(check, code, message, details);
}

/** Calls `run` and tags any SecaggError that it throws with the name of the check. */
export function under<T>(check: CheckName, run: () => T): T {
  try {
    return run();
  } catch (error) {
    if (!(error instanceof SecaggError)) throw error;
    return reject(check, error.code, error.message, error.details);
  }
}

/** Returns the name of the check that caused an error, if the error has one. */
export const checkOf = (error: unknown): CheckName | undefined =>
  error instanceof SecaggError ? (error.details.check as CheckName | undefined) : undefined;

/**
 * Verifies and decodes a signed document.
 * @throws SecaggError `bad_signature` or a decoding error, tagged with the name of the check.
 */
export const openUnder = <T>(
  check: CheckName,
  message: Message<T>,
  fleet: string,
  signed: Signed,
  signer: { readonly key: Bytes; readonly id: string },
): T => under(check, () => openDocument(message, fleet, signed, signer.key, signer.id));
