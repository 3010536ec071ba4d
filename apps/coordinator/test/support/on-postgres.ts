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
    afterAll(() => server.stop());
    for (const suite of suites) suite(server);
  });
}
