/** Stores the identity by which the daily backups distinguish this database from a replacement. */
import { randomBytes } from 'node:crypto';
import { type DatabaseIdentity, IDENTITY_ROW } from '@secagg/host/backups/backup-files';
import { type Kysely } from 'kysely';
import { type Tables } from './tables';

export class IdentityStore {
  constructor(
    private readonly db: Kysely<Tables>,
    private readonly ask: <T>(query: () => Promise<T>) => Promise<T>,
  ) {}

  /** Creates the identity if it is missing. Call this before a new journal gets its second entry. */
  ensure(nowMs: number): Promise<DatabaseIdentity> {
    return this.ask(async () => (await this.read()) ?? this.create(nowMs));
  }

  private async read(): Promise<DatabaseIdentity | undefined> {
    const row = await this.db
      .selectFrom('snapshots')
      .select('body')
      .where('name', '=', IDENTITY_ROW)
      .executeTakeFirst();
    return row && (JSON.parse(Buffer.from(row.body).toString()) as DatabaseIdentity);
  }

  private async create(nowMs: number): Promise<DatabaseIdentity> {
    const { db } = this;
    const laterEntry = await db.selectFrom('journal').select('id').where('id', '>', 1).limit(1).executeTakeFirst();
    const rounds = db.selectFrom('finished_rounds').select('finished_at_ms');
    const firstRound = await rounds.orderBy('finished_at_ms').limit(1).executeTakeFirst();
    const identity: DatabaseIdentity = {
      id: randomBytes(4).toString('hex'),
      startedEmpty: laterEntry === undefined,
      sinceMs: firstRound?.finished_at_ms ?? nowMs,
    };
    await db
      .insertInto('snapshots')
      .values({ name: IDENTITY_ROW, body: new Uint8Array(Buffer.from(JSON.stringify(identity))) })
      .onConflict((conflict) => conflict.column('name').doNothing())
      .execute();
    // Another replica may have been first.
    return (await this.read()) ?? identity;
  }
}
