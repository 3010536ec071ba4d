/** Maps a command's error to a stable code, a message and an exit status. */
import { DpNoiseError } from '@secagg/dp-noise';
import { exitCodes, FileTooLargeError, toHostFault, HostFault } from '@secagg/host/faults';
import { describeDeniedAccess } from '@secagg/host/file-owner';
import { InvalidValueError } from '@secagg/host/settings/text-value';
import { SecaggError } from '@secagg/schema';
import { CommandError, UsageError } from './output';

/** The command line is invalid. */
export const USAGE = 2;
/** A check failed, or the request was rejected. */
const REJECTED = 1;
/** EX_NOINPUT of sysexits(3). */
const NO_INPUT = 66;

const UNAVAILABLE_CODES: ReadonlySet<string> = new Set(['unavailable', 'overloaded', 'too_slow']);
/** Returns true if the error leaves it unknown whether the service performed the request. */
export const isOutcomeUnknown = (code: string): boolean => UNAVAILABLE_CODES.has(code) || code === 'internal';

export function describeFailure(error: unknown): {
  readonly code: string;
  readonly message: string;
  readonly status: number;
} {
  if (error instanceof UsageError || error instanceof InvalidValueError)
    return { code: 'usage', message: error.message, status: USAGE };
  if (error instanceof CommandError || error instanceof FileTooLargeError)
    return { code: 'refused', message: error.message, status: REJECTED };
  if (error instanceof DpNoiseError) return { code: error.code, message: error.message, status: REJECTED };
  if (error instanceof SecaggError) {
    const { code, message } = error;
    return { code, message, status: UNAVAILABLE_CODES.has(code) ? exitCodes.unavailable : REJECTED };
  }
  if (isSystemError(error)) {
    const isMissing = error.code === 'ENOENT';
    const { exitCode } = toHostFault(error);
    const status = isMissing ? NO_INPUT : exitCode === exitCodes.software ? exitCodes.ioError : exitCode;
    return { code: error.code, message: describeSystemError(error), status };
  }
  const { exitCode, message } = toHostFault(error);
  const code = error instanceof HostFault ? getStatusName(exitCode) : 'internal';
  return { code, message, status: exitCode };
}

interface SystemError {
  readonly code: string;
  readonly message: string;
  readonly syscall: string;
  readonly path?: string;
  /** The target of a rename or a copy. */
  readonly dest?: string;
}

function describeSystemError(error: SystemError): string {
  const { code, message, syscall, path, dest } = error;
  const name = dest ?? path ?? 'an input';
  if (code === 'EISDIR') return `${name} is a directory; pass the path of a file`;
  if ((code === 'EEXIST' && syscall === 'mkdir') || (code === 'ENOTDIR' && syscall === 'scandir'))
    return `${name} is not a directory; pass the path of a directory`;
  if (code === 'ENOTDIR') return `a part of the path ${name} is a file instead of a directory`;
  return [message.replace(`${code}: `, ''), describeDeniedAccess(error)].filter(Boolean).join(': ');
}

const getStatusName = (status: number): string =>
  ({
    [exitCodes.config]: 'config',
    [exitCodes.noPermission]: 'no_permission',
    [exitCodes.ioError]: 'io',
    [exitCodes.inUse]: 'in_use',
    [exitCodes.corrupt]: 'corrupt',
    [exitCodes.unavailable]: 'unavailable',
  })[status] ?? 'internal';

/** Avoids `instanceof`, because tests run in a separate realm. */
const isSystemError = (error: unknown): error is SystemError =>
  typeof error === 'object' && error !== null && 'syscall' in error && 'code' in error;
