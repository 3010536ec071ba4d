/** Loads SQLite on first use, so that commands that need no database work without its native binary. */
import { exitCodes, getErrorMessage, HostFault } from '@secagg/host';
import type Libsql from 'libsql';

/**
 * Opens a plain SQLite connection. Shipped code must import only types from `libsql`.
 * @throws HostFault if the native binary is missing or cannot be loaded
 */
export function openSqlite(path: string, options?: Libsql.Options): Libsql.Database {
  const Driver = loadSqlite();
  return new Driver(path, options);
}

/** @throws HostFault if the native binary is missing or cannot be loaded */
export function loadSqlite(): typeof Libsql {
  try {
    // eslint-disable-next-line @typescript-eslint/no-require-imports -- Opening a database is synchronous.
    return require('libsql') as typeof Libsql;
  } catch (error) {
    const [reason] = getErrorMessage(error).split('\n');
    throw new HostFault(
      exitCodes.config,
      `cannot load SQLite's native binary for ${process.platform}-${process.arch} (${reason}). ` +
        'It is missing if the installation omitted optional dependencies or was copied from another platform. ' +
        'On this machine, run `npm install --include=optional` in the project that depends on secagg, ' +
        'or see docs/reference/other-tools.md#sqlite-cannot-be-loaded',
      { cause: error },
    );
  }
}
