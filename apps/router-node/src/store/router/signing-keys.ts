/** Stores sealed copies of the node's signing keys, and fingerprints of all the keys and key files that it has had. */
import { type Database } from '@secagg/journal/sqlite';

export interface StoredKey {
  /** The path of the key's file. `secagg backup` prints it if the backup lacks the key. */
  readonly file: string;
  /** Null if the node has no store key. */
  readonly sealed: Uint8Array | null;
}

export class SigningKeyTable {
  constructor(private readonly database: Database) {}

  /** Returns the key of `identity.key`, followed by the key of `identity.key.next` if there is one. */
  list(): StoredKey[] {
    return this.database.rows<StoredKey>('SELECT file, sealed FROM signing_key ORDER BY position');
  }

  /** Replaces the keys, and adds the fingerprints to the earlier ones. */
  replace(keys: readonly StoredKey[], fingerprints: readonly Uint8Array[]): void {
    this.database.transaction(() => {
      this.database.run('DELETE FROM signing_key');
      for (const [position, key] of keys.entries()) this.database.insert('signing_key', { position, ...key });
      for (const fingerprint of fingerprints)
        this.database.insert('key_fingerprint', { fingerprint }, 'ON CONFLICT DO NOTHING');
    });
    // Erase the copies of a retired key, and those that a previous store key decrypts.
    this.database.checkpoint();
  }

  hasFingerprint(fingerprint: Uint8Array): boolean {
    return this.database.get('SELECT 1 FROM key_fingerprint WHERE fingerprint = ?', fingerprint) !== undefined;
  }
}
