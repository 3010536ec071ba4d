import { TestPostgres } from '@secagg/fixtures/postgres';
import { type Store } from './fleet';

/** Runs the suites on one PostgreSQL server, or skips them if PostgreSQL is not installed. */
export function onPostgres(suites: readonly ((store: Store) => void)[]): void {
  const server = TestPostgres.start();
  if (!server) {
    console.error('PostgreSQL is not installed: skipping the coordinator tests on it');
    it.skip('runs on PostgreSQL (not installed)', () => undefined);
    return;
  }
  describe('on PostgreSQL', () => {
    for (const suite of suites) suite(server);
    // Jest runs these hooks in order, and a suite's own hook must stop its coordinator first.
    afterAll(() => server.stop());
  });
}
