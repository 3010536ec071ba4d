/** Stores the dashboard sessions that have ended. They do not affect the protocol, so they are not part of the journal. */
import { type Kysely } from 'kysely';
import { type Tables } from './tables';

/** Each logout has its own row, so that replicas never overwrite each other's. The body is the time of its expiry. */
const PREFIX = 'ended-session:';

export class SessionStore {
  constructor(
    private readonly db: Kysely<Tables>,
    private readonly ask: <T>(query: () => Promise<T>) => Promise<T>,
  ) {}

  /** Stores a logout until `untilMs`, and deletes those that have expired by `nowMs`. */
  add(id: string, untilMs: number, nowMs: number): Promise<void> {
    return this.ask(async () => {
      const { db } = this;
      const rows = await db
        .selectFrom('snapshots')
        .select(['name', 'body'])
        .where('name', 'like', `${PREFIX}%`)
        .execute();
      for (const { name, body } of rows)
        if (Number(Buffer.from(body).toString()) <= nowMs)
          await db.deleteFrom('snapshots').where('name', '=', name).execute();
      await db
        .insertInto('snapshots')
        .values({ name: PREFIX + id, body: new Uint8Array(Buffer.from(String(untilMs))) })
        .onConflict((conflict) => conflict.column('name').doNothing())
        .execute();
    });
  }

  async has(id: string): Promise<boolean> {
    const query = this.db
      .selectFrom('snapshots')
      .select('name')
      .where('name', '=', PREFIX + id);
    return (await this.ask(() => query.executeTakeFirst())) !== undefined;
  }
}
