/** Gives PostgreSQL's client tools the TLS settings of the coordinator's driver, whose defaults differ from libpq's. */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import tls from 'node:tls';
import { readLimitedFile } from '@secagg/host/limited-read';
import { type DatabaseUrl, disablesTls, PostgresClient } from '@secagg/postgres';

type Environment = Readonly<Record<string, string | undefined>>;

export interface ToolTls {
  readonly variables: Environment;
  /** The contents of the files that these variables must name while a tool runs. */
  readonly files: Readonly<Record<string, string>>;
  /** True if the operator's PGSSLROOTCERT replaces the authorities that the coordinator trusts. */
  readonly hasOwnAuthorities: boolean;
}

export function translateTls(url: DatabaseUrl, environment: Environment): ToolTls {
  const mode = selectMode(url, environment);
  const isVerified = mode.startsWith('verify-');
  // libpq verifies the server whenever it has an authority, whereas the driver ignores it in its weaker modes.
  const authority = isVerified ? url.parameters.get('sslrootcert') : undefined;
  const key = url.parameters.get('sslkey');
  const files: Record<string, string> = {};
  if (isVerified && !authority && !environment.PGSSLROOTCERT) files.PGSSLROOTCERT = listAuthorities(environment);
  if (key && isTooOpenForLibpq(key)) files.PGSSLKEY = readLimitedFile(key).toString();
  const variables = {
    PGSSLMODE: mode,
    PGSSLROOTCERT: authority || environment.PGSSLROOTCERT,
    PGSSLCERT: url.parameters.get('sslcert') || environment.PGSSLCERT,
    PGSSLKEY: key || environment.PGSSLKEY,
  };
  return { variables, files, hasOwnAuthorities: !authority && Boolean(environment.PGSSLROOTCERT) };
}

/** Returns libpq's sslmode for the checks that the driver makes. By default, libpq encrypts if the server offers TLS. */
function selectMode(url: DatabaseUrl, environment: Environment): string {
  const ssl = new PostgresClient(url.options).ssl as boolean | tls.ConnectionOptions;
  if (!ssl) return disablesTls(url, environment) ? 'disable' : 'prefer';
  const { rejectUnauthorized, checkServerIdentity }: tls.ConnectionOptions = ssl === true ? {} : ssl;
  if (rejectUnauthorized === false) return 'require';
  return checkServerIdentity ? 'verify-ca' : 'verify-full';
}

/** libpq rejects a key that other users can read, such as a Kubernetes Secret with the default mode. */
function isTooOpenForLibpq(key: string): boolean {
  const { uid, mode } = statSync(key);
  // The group may read a key that belongs to root.
  return process.platform !== 'win32' && (mode & (uid === 0 ? 0o037 : 0o077)) !== 0;
}

/** Returns the certificates that Node.js trusts, and those in libpq's default file. */
function listAuthorities({ HOME }: Environment): string {
  return [...tls.getCACertificates(), readIfPresent(HOME && join(HOME, '.postgresql', 'root.crt'))].join('\n');
}

/** Node.js also continues without a file of authorities that it cannot read, and prints its own warning. */
function readIfPresent(path: string | undefined): string {
  try {
    return path ? readLimitedFile(path).toString() : '';
  } catch {
    return '';
  }
}
