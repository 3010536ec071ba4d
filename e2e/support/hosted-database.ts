/**
 * Imitates a hosted PostgreSQL service: a server and a session pooler, both with TLS from a private authority. The
 * user `app` owns only its own schema, and an administrator has other objects in the same database.
 */
import { execFileSync } from 'node:child_process';
import { chmodSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { TestPooler } from '@secagg/fixtures/pgbouncer';
import { PASSWORD, type TestPostgres } from '@secagg/fixtures/postgres';
import { queryPostgres } from '../../apps/coordinator/test/support/statements';

/** Contains a character whose meaning differs between the parts of a URL. */
export const APP_PASSWORD = `${PASSWORD}+1`;

interface KeyPair {
  readonly certificate: string;
  readonly key: string;
}

/** Writes a self-signed certificate for 127.0.0.1, and returns the paths. All users may read the key. */
function createKeyPair(directory: string, name: string): KeyPair {
  const [certificate, key] = [join(directory, `${name}.crt`), join(directory, `${name}.key`)];
  const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes'.split(' ');
  const names = ['-subj', `/CN=${name}`, '-addext', 'subjectAltName=IP:127.0.0.1'];
  execFileSync('openssl', [...request, ...names, '-keyout', key, '-out', certificate], { stdio: 'pipe' });
  chmodSync(key, 0o644);
  return { certificate, key };
}

export interface HostedDatabase {
  /** The direct URL of the user `app`, without parameters. */
  readonly url: string;
  /** Runs statements as the administrator. */
  query(statements: string): Promise<object[]>;
  /** Deletes everything in the user's schema. */
  empty(): Promise<unknown>;
}

export class HostedService {
  private constructor(
    private readonly server: TestPostgres,
    readonly pooler: TestPooler,
    /** The file with the certificate of both the server and the pooler. */
    readonly authority: string,
    /** The server accepts this certificate from a client. The pooler does not ask for one. */
    readonly client: KeyPair,
  ) {}

  static async start(server: TestPostgres, directory: string): Promise<HostedService> {
    const [own, client] = ['server', 'app'].map((name) => createKeyPair(directory, name));
    const files = { 'server.crt': readFileSync(own.certificate, 'utf8'), 'server.key': readFileSync(own.key, 'utf8') };
    const url = server.createDatabase();
    await queryPostgres(url, `CREATE ROLE app LOGIN PASSWORD '${APP_PASSWORD}'`);
    server.restartWith({
      ...files,
      'clients.crt': readFileSync(client.certificate, 'utf8'),
      // Without a synchronous commit, a transaction stays in memory for up to ten seconds.
      'postgresql.auto.conf': "ssl = on\nssl_ca_file = 'clients.crt'\nsynchronous_commit = off\nwal_writer_delay = 10s",
      'pg_hba.conf': 'host all secagg all trust\nhost all app all scram-sha-256',
    });
    const pooler = await TestPooler.start({
      databases: [`* = host=127.0.0.1 port=${new URL(url).port}`],
      settings: [
        'auth_type = scram-sha-256',
        'auth_file = users',
        'client_tls_sslmode = require',
        'client_tls_cert_file = server.crt',
        'client_tls_key_file = server.key',
        'server_tls_sslmode = require',
        // The server must have connections left for the databases of later tests.
        'server_idle_timeout = 1',
      ],
      files: { ...files, users: `"app" "${APP_PASSWORD}"\n` },
    });
    return new HostedService(server, pooler, own.certificate, client);
  }

  async createDatabase(schema = 'app'): Promise<HostedDatabase> {
    const adminUrl = this.server.createDatabase();
    const query = (statements: string): Promise<object[]> =>
      queryPostgres(adminUrl, `SET synchronous_commit = on; ${statements}`);
    const createSchema = `CREATE SCHEMA "${schema}" AUTHORIZATION app`;
    await query(`${createSchema};
      ALTER ROLE app IN DATABASE ${new URL(adminUrl).pathname.slice(1)} SET search_path = "${schema}", public;
      CREATE SCHEMA monitor;
      CREATE VIEW monitor.activity AS SELECT pid FROM pg_stat_activity;
      CREATE TABLE public.notes AS SELECT 'of the administrator' AS note`);
    return {
      url: adminUrl.replace(`secagg:${PASSWORD}`, `app:${APP_PASSWORD}`),
      query: (statements) => queryPostgres(adminUrl, statements),
      empty: () => query(`DROP SCHEMA "${schema}" CASCADE; ${createSchema}`),
    };
  }
}
