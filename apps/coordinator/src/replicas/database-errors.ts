/** Distinguishes an outage of PostgreSQL from a failure that retrying cannot fix, and logs both. */
import { isTlsCode } from '@secagg/host/contact-problem';
import { getErrorMessage } from '@secagg/host/faults';
import pg from 'pg';
import { type Logger } from 'pino';
import { isUnavailable, type StoreFailures } from '../store/store-failures';

/** The SQLSTATE codes of outages (PostgreSQL documentation, Appendix A). */
const OUTAGE_STATES: readonly RegExp[] = [
  // The connection failed, or the server rejected or terminated it.
  /^(08|28).{3}$/,
  /^(3D000|57P0.)$/,
  // A statement, a lock or an idle transaction timed out.
  /^(57014|55P03|25P03|25P04)$/,
  // The transaction conflicted with another one.
  /^40.{3}$/,
  // The server lacks disk space, memory or connections, or its disk failed.
  /^(53.{3}|58030)$/,
  // The server is read-only.
  /^25006$/,
];

/** The driver's own errors about a connection have no code, so only their messages identify them. */
const CONNECTION_MESSAGE = /timeout|terminated|not queryable|^SASL|SSL connection/i;
/** Bounds the memory for failures whose messages differ on every attempt. */
const MAX_LOGGED_FAILURES = 100;

/** Returns whether an error is one of connection, timeout, conflict, resources or a read-only server. */
export function isOutage(error: unknown): boolean {
  if (error instanceof pg.DatabaseError)
    // A fatal error ends the session, whatever its code.
    return error.severity === 'FATAL' || OUTAGE_STATES.some((pattern) => pattern.test(error.code ?? ''));
  const { code } = Object(error) as { code?: unknown };
  if (typeof code !== 'string') return CONNECTION_MESSAGE.test(getErrorMessage(error));
  return isTlsCode(code) || /^E(?!RR_)[A-Z_]+$/.test(code);
}

/** Removes the fields of a server's error that can quote rows, for an error that another layer will log. */
export function withoutRowValues(error: unknown): unknown {
  if (!(error instanceof pg.DatabaseError)) return error;
  return Object.assign(error, { detail: undefined, where: undefined, internalQuery: undefined });
}

/**
 * Reports each failure, and logs each distinct one once. It logs only the error's message, which may name hosts and
 * users but never a password, because the other fields can contain the values of a row.
 */
export class DatabaseErrorLog {
  private readonly outages = new Set<string>();
  private readonly internalFailures = new Set<string>();
  private isClosed = false;

  constructor(
    private readonly logger: Pick<Logger, 'warn' | 'error'>,
    private readonly failures: Pick<StoreFailures, 'report'>,
  ) {}

  readonly report = (error: unknown): void => {
    // An inner operation has already reported the cause.
    if (isUnavailable(error) || this.isClosed) return;
    const detail = getErrorMessage(error);
    const sqlstate = error instanceof pg.DatabaseError ? error.code : undefined;
    if (isOutage(error)) {
      if (isNew(this.outages, detail)) this.logger.warn({ detail, sqlstate }, 'the database is unavailable');
      this.failures.report('outage');
    } else {
      if (isNew(this.internalFailures, sqlstate ?? detail))
        this.logger.error({ detail, sqlstate }, 'a database statement failed');
      this.failures.report('internal');
    }
  };

  /** Call this after a successful query, so that the next outage is logged again. */
  endOutage(): void {
    this.outages.clear();
  }

  /** Call this before closing the connections, because a late query then fails although the database is healthy. */
  close(): void {
    this.isClosed = true;
  }
}

function isNew(logged: Set<string>, failure: string): boolean {
  if (logged.has(failure)) return false;
  if (logged.size >= MAX_LOGGED_FAILURES) logged.clear();
  logged.add(failure);
  return true;
}
