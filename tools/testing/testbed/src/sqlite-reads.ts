import { readFileSync } from 'node:fs';

const countThreadBytes = (): number => Number(/rchar: (\d+)/.exec(readFileSync('/proc/thread-self/io', 'utf8'))?.[1]);

/** Returns the bytes that `query` reads from an SQLite database if no page is cached. Requires Linux. */
export async function countColdReads(database: { run(sql: string): unknown }, query: () => unknown): Promise<number> {
  // SQLite applies this pragma when it prepares the statement, so a cached statement might do nothing.
  database.run(`PRAGMA shrink_memory -- ${countThreadBytes()}`);
  const before = countThreadBytes();
  await query();
  return countThreadBytes() - before;
}
