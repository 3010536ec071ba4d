import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { createTasks } from '@secagg/fixtures/tasks';
import { hashToken, type LoginEntry } from '@secagg/host/public-files';
import { Database } from '@secagg/journal/sqlite';
import { until } from '@secagg/test-support/wait';
import { useTestFolder } from '../../test/support/test-directory';
import { type Node } from '../node';
import { AcceptedTokenTable } from '../store/router/accepted-tokens';
import { routerMigrations } from '../store/router/router-migrations';
import { KnownTokens } from './known-tokens';

const directory = useTestFolder();

it('stores a token that arrived while the database was locked', async () => {
  const path = join(directory(), 'router.db');
  const database = Database.open(path, routerMigrations, { readable: true });
  const other = new DatabaseSync(path);
  const errors: unknown[] = [];
  const tasks = createTasks(errors);
  const node = { context: { identity: { secretKey: new Uint8Array(32) } }, tasks } as unknown as Node;
  const start = (token: string): KnownTokens => {
    const logins = [{ tokenHash: hashToken(token) }] as LoginEntry[];
    return new KnownTokens(node, new AcceptedTokenTable(database), () => logins);
  };
  other.exec('BEGIN IMMEDIATE');
  start('former');
  await until(() => errors.length > 0);
  other.exec('ROLLBACK');
  await until(() => new AcceptedTokenTable(database).list().length > 0);
  expect(start('current').has('former')).toBe(true);
  tasks.stop();
  other.close();
  database.close();
});
