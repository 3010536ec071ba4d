import { spawnSync } from 'node:child_process';
import pg from 'pg';
import { TestPostgres } from './postgres';
import { listChildren, getCpuSeconds } from '@secagg/sandbox/processes';

it('recovers committed data after a kill and cleans up afterwards', async () => {
  const server = TestPostgres.start('on-disk');
  if (!server) {
    console.warn('SKIPPED: PostgreSQL is not installed');
    return;
  }
  try {
    const url = server.createDatabase();
    const runQuery = async (sql: string): Promise<unknown[]> => {
      const client = new pg.Client({ connectionString: url });
      client.on('error', () => undefined);
      await client.connect();
      try {
        return (await client.query<Record<string, unknown>>(sql)).rows;
      } finally {
        await client.end();
      }
    };
    await runQuery('CREATE TABLE kept AS SELECT 1 AS one');
    expect(server.cpuSeconds()).toBeGreaterThan(0);
    server.kill();
    server.startAgain();
    expect(await runQuery('SELECT one FROM kept')).toEqual([{ one: 1 }]);
  } finally {
    server.stop();
  }
  expect(() => server.cpuSeconds()).toThrow('ENOENT');
});

it('reports the children and CPU time of a process', () => {
  expect(getCpuSeconds(process.pid)).toBeGreaterThan(0);
  const { pid } = spawnSync(process.execPath, ['-e', '0']);
  expect(getCpuSeconds(pid)).toBe(0);
  expect(listChildren(pid)).toEqual([]);
});
