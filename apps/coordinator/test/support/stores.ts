/** Opens the round store and the journal on both databases. Importing this module starts PostgreSQL for the spec. */
import { randomBytes } from 'node:crypto';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { TestPostgres } from '@secagg/fixtures/postgres';
import { type Bytes, type PartyId } from '@secagg/schema';
import { whenUnlocked } from '@secagg/journal/sqlite';
import { type Kysely } from 'kysely';
import { kyselyOn as kyselyOnServer, openPool } from '../../src/replicas/connect';
import { PostgresLog } from '../../src/replicas/postgres-log';
import { ReplicaStore } from '../../src/replicas/replica-store';
import { type JournalEntry, type JournalLog } from '../../src/store/journal-log';
import { migrate, migrations, postgresTypes } from '../../src/store/migrations';
import { RoundStore } from '../../src/store/round-store';
import { openSqlite, sqliteLog } from '../../src/store/sqlite';
import { type Tables } from '../../src/store/tables';

export interface Opened {
  readonly db: Kysely<Tables>;
  readonly store: RoundStore;
  readonly log: JournalLog;
  close(): Promise<void>;
}

const server = TestPostgres.start();
if (!server) console.error('PostgreSQL is not installed: skipping the store tests on it');
afterAll(() => server?.stop());

export const path = () => join(mkdtempSync(join(tmpdir(), 'secagg-store-')), 'coordinator.db');
/** The transcripts of earlier releases are read in slices of this many bytes. */
export const sliceBytes = 1000;
export const onFile = async (file: string): Promise<Opened> => {
  const { db, database, close } = await openSqlite(file);
  const store = new RoundStore(db, { ask: whenUnlocked, byteOrder: 'BINARY', sliceBytes });
  return { db, store, log: sqliteLog({ db, database }, () => 1000), close };
};
const onServer = async (url: string): Promise<Opened> => {
  const pool = openPool(url, 4);
  await migrate(kyselyOnServer(pool), postgresTypes, migrations);
  const store = new ReplicaStore(kyselyOnServer(pool), 'one', () => undefined, sliceBytes);
  return { db: kyselyOnServer(pool), store, log: new PostgresLog(pool), close: () => pool.end() };
};
type Kind = readonly [name: string, place: () => string, open: (place: string) => Promise<Opened>];
export const kinds: Kind[] = [
  ['the embedded database', path, onFile],
  ...(server ? [['PostgreSQL', () => server.createDatabase(), onServer] as Kind] : []),
];

/** Gives each test of the enclosing block a new database. The result's fields follow the current connection. */
export function useDatabase(place: Kind[1], open: Kind[2]): Opened & { reopen(): Promise<void> } {
  let location: string;
  const current = {} as Opened;
  const connect = async (): Promise<void> => void Object.assign(current, await open(location));
  beforeEach(() => {
    location = place();
    return connect();
  });
  afterEach(() => current.close());
  return Object.assign(current, { reopen: () => current.close().then(connect) });
}

export const bytes = (length: number): Bytes => new Uint8Array(randomBytes(length));
export const all = async <T>(items: AsyncIterable<T>): Promise<T[]> => {
  const list: T[] = [];
  for await (const item of items) list.push(item);
  return list;
};
export const entry = (id: number, type: string, roundKey?: string, body = bytes(3)): JournalEntry => ({
  id,
  type,
  ...(roundKey === undefined ? {} : { roundKey }),
  body,
});
export const contribution = (id: number, key: string, router: string) => ({
  ...entry(id, 'contribution-accepted', key, new Uint8Array(0)),
  contribution: { router: router as PartyId, bytes: bytes(100) },
});
export const append = (log: JournalLog, entries: readonly JournalEntry[]) =>
  log.runTransaction(0, (transaction) => transaction.append(entries));
export const replay = (log: JournalLog) => log.everything((entries) => all(entries));
