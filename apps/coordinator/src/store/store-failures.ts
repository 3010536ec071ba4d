/** Notifies the readiness check and the metrics of failed database operations, on either database. */
import { SecaggError } from '@secagg/schema';

/** An `outage` can end without a change to the coordinator or its database. An `internal` failure needs an operator. */
export type FailureKind = 'outage' | 'internal';

export class StoreFailures {
  private readonly listeners: ((kind: FailureKind) => void)[] = [];

  onFailure(listener: (kind: FailureKind) => void): void {
    this.listeners.push(listener);
  }

  report(kind: FailureKind): void {
    for (const listener of this.listeners) listener(kind);
  }
}

/** Returns the error for the caller of a failed operation. A client receives its message, but never its cause. */
export const createUnavailableError = (message: string, cause: unknown): SecaggError =>
  Object.defineProperty(new SecaggError('unavailable', message), 'cause', { value: cause });

export const isUnavailable = (error: unknown): boolean => error instanceof SecaggError && error.code === 'unavailable';
