/** Stores keyed digests of the tokens that the node has accepted, to recognise a gateway that missed a rotation. */
import { type Database } from '@secagg/journal/sqlite';

const MAX_TOKENS = 16;

export class AcceptedTokenTable {
  constructor(private readonly database: Database) {}

  /** Stores a digest as the latest one, and deletes the oldest if there are too many. */
  put(digest: Uint8Array): void {
    this.database.transaction(() => {
      this.database.run('DELETE FROM accepted_token WHERE digest = ?', digest);
      this.database.insert('accepted_token', { digest });
      this.database.run(
        'DELETE FROM accepted_token WHERE id IN (SELECT id FROM accepted_token ORDER BY id DESC LIMIT -1 OFFSET ?)',
        MAX_TOKENS,
      );
    });
  }

  list(): Uint8Array[] {
    return this.database.all('SELECT digest FROM accepted_token').map(([digest]) => digest as Uint8Array);
  }
}
