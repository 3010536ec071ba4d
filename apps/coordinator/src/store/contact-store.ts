/** Stores the nodes' last contacts. They are only shown to operators, so they are not part of the journal. */
import { type Decline } from '@secagg/conditions/declines';
import { type Kysely } from 'kysely';
import { type Tables } from './tables';

/**
 * The node's last signed poll, when it was last found to be missing, and why that poll declined rounds. A time of 0
 * means never.
 */
export type StoredContact = readonly [party: string, signedMs: number, missedMs: number, decline?: Decline];

export class ContactStore {
  constructor(
    private readonly db: Kysely<Tables>,
    private readonly ask: <T>(query: () => Promise<T>) => Promise<T>,
  ) {}

  async read(): Promise<StoredContact[]> {
    const query = this.db.selectFrom('snapshots').select('body').where('name', '=', 'contacts');
    const row = await this.ask(() => query.executeTakeFirst());
    return row ? (JSON.parse(Buffer.from(row.body).toString()) as StoredContact[]) : [];
  }

  async write(contacts: readonly StoredContact[]): Promise<void> {
    const body = new Uint8Array(Buffer.from(JSON.stringify(contacts)));
    const query = this.db
      .insertInto('snapshots')
      .values({ name: 'contacts', body })
      .onConflict((conflict) => conflict.column('name').doUpdateSet({ body }));
    await this.ask(() => query.execute());
  }
}
