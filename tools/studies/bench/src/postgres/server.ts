import { TestPostgres } from '@secagg/fixtures/postgres';

/** Runs a measurement with a temporary PostgreSQL server that stores its data on disk. */
export async function withPostgres<T>(measure: (server: TestPostgres) => Promise<T>): Promise<T> {
  const server = TestPostgres.start('on-disk');
  if (!server) throw new Error('PostgreSQL is not installed');
  try {
    return await measure(server);
  } finally {
    server.stop();
  }
}
