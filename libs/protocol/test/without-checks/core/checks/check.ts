/**
 * Replacements for the check helpers. If a check is disabled, they return instead of throwing and execution continues.
 */
import { type Bytes, type Message, type ProblemCode, SecaggError, type Signed } from '@secagg/schema';
import { type CheckName } from '../../../../src/core/checks/names';
import { openDocument } from '../../../../src/core/wire/documents';
import { isSwitchedOff } from '../../../support/disabled-checks';

type Details = SecaggError['details'];

export function reject(check: CheckName, code: ProblemCode, message: string, details: Details = {}): void {
  if (!isSwitchedOff(check)) throw new SecaggError(code, message, { ...details, check });
}

export function ensure(
  check: CheckName,
  holds: boolean,
  code: ProblemCode,
  message: string,
  details: Details = {},
): void {
  if (!holds) reject(check, code, message, details);
}

export function under<T>(check: CheckName, run: () => T): T | undefined {
  try {
    return run();
  } catch (error) {
    if (!(error instanceof SecaggError)) throw error;
    reject(check, error.code, error.message, error.details);
    return undefined;
  }
}

export const checkOf = (error: unknown): CheckName | undefined =>
  error instanceof SecaggError ? (error.details.check as CheckName | undefined) : undefined;

/** With the check disabled, the document is accepted without a valid signature. */
export function openUnder<T>(
  check: CheckName,
  message: Message<T>,
  fleet: string,
  signed: Signed,
  signer: { readonly key: Bytes; readonly id: string },
): T {
  try {
    return openDocument(message, fleet, signed, signer.key, signer.id);
  } catch (error) {
    if (!(error instanceof SecaggError)) throw error;
    if (isSwitchedOff(check)) return message.decode(signed.body);
    throw new SecaggError(error.code, error.message, { ...error.details, check });
  }
}
