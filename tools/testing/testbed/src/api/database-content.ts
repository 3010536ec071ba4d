/** Inspects the databases of a running service. */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import Libsql from 'libsql';

/**
 * Returns a digest of all rows, by database and table. Snapshots are excluded because they are periodically derived
 * from the other tables.
 */
export function databaseContent(dataDir: string): Record<string, string> {
  const copy = mkdtempSync(join(tmpdir(), 'secagg-content-'));
  try {
    // Copy in a child process. Closing the files here would release the locks of a service that runs in this process.
    execFileSync('cp', ['-r', `${dataDir}/.`, copy]);
    const databases = readdirSync(copy).filter((name) => name.endsWith('.db'));
    return Object.fromEntries(databases.flatMap((name) => hashTables(name, new Libsql(join(copy, name)))));
  } finally {
    rmSync(copy, { recursive: true, force: true });
  }
}

function hashTables(name: string, database: Libsql.Database): [string, string][] {
  const tables = database
    .prepare("SELECT name FROM sqlite_master WHERE type = 'table' AND name <> 'snapshots'")
    .all() as { name: string }[];
  const digests = tables.map((table): [string, string] => {
    const rows = database.prepare(`SELECT * FROM "${table.name}"`).raw().all();
    return [`${name} ${table.name}`, createHash('sha256').update(JSON.stringify(rows)).digest('hex')];
  });
  database.close();
  return digests;
}
