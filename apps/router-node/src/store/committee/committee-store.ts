/** Stores a committee member's state in `committee.db` in the data directory. This file is never backed up. */
import { rmSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { memberRole } from '@secagg/protocol/internal/core/member/role';
import { type EpochSecrets, type MemberEvent, type MemberState } from '@secagg/protocol/internal/core/member/state';
import { syncPath } from '@secagg/host/disk';
import { failpoint } from '@secagg/host/failpoint';
import { type StoreKey } from '@secagg/host/identity-file';
import { Database, type Migration, StoredJournal } from '@secagg/journal/sqlite';
import { wipe } from '@secagg/crypto';
import { copySecret } from '@secagg/crypto/internal/wipe';
import { encodeCanonical, viewCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import { type Config } from '../../config';
import { type StoreSettings } from '../router/router-store';

export interface CommitteeStore {
  /** The journal of the member's statements. Its seats have their secrets attached when the store is opened. */
  readonly journal: StoredJournal<MemberState, MemberEvent>;
  readonly secrets: EpochSecretTable;
  /** Ensures that deleted secrets no longer exist in any file. */
  purge(): void;
  close(): void;
}

/**
 * The schema of `committee.db`, which holds a member's statements and its epoch secrets. They share one file, so that
 * an older record of votes cannot be restored next to newer secrets. The file is never backed up. A member that loses
 * it has no seats until a later epoch (docs/design/protocol.md, "Epochs").
 */
const committeeMigrations: readonly Migration[] = [
  {
    number: 1,
    sql: `
      CREATE TABLE event (id INTEGER PRIMARY KEY, type TEXT NOT NULL, body BLOB NOT NULL);
      CREATE TABLE snapshot (id INTEGER PRIMARY KEY CHECK (id = 1), body BLOB NOT NULL);
      -- Sealed under the key of SECAGG_STORE_KEY_FILE; the rest of the database holds no secret.
      CREATE TABLE epoch_secret (epoch INTEGER PRIMARY KEY, sealed BLOB NOT NULL);
    `,
  },
];

/** @throws SecaggError `cannot_open` if the secrets are sealed under another store key */
export function openCommitteeStore(
  { id, dataDir, eventsPerSnapshot = 512, groupAccess = false }: StoreSettings & Pick<Config, 'id'>,
  authorityKey: Uint8Array,
  storeKey: StoreKey,
  onFailure: (error: unknown) => void,
): CommitteeStore {
  const database = Database.open(join(dataDir, 'committee.db'), committeeMigrations, { groupAccess });
  try {
    const options = { name: 'committee', eventsPerSnapshot, onFailure };
    const journal = new StoredJournal(database, memberRole(authorityKey), options);
    const secrets = new EpochSecretTable(database, storeKey, id);
    const stored = secrets.all();
    secrets.reseal(stored);
    for (const [epoch, opened] of stored) {
      const seat = journal.hasBegun ? journal.state.seats.get(epoch) : undefined;
      if (seat) seat.secrets = opened;
    }
    // A crash after erasing or resealing secrets may have left the old ones in the write-ahead log.
    database.checkpoint();
    return { journal, secrets, purge: () => purge(database), close: () => database.close() };
  } catch (error) {
    database.close();
    throw error;
  }
}

function purge(database: Database): void {
  failpoint('before-durable:purge');
  database.checkpoint();
  failpoint('after-durable:purge');
}

/**
 * Empties a store that has been closed, which erases all votes and epoch secrets. The file is truncated instead of
 * deleted, because Windows cannot delete a file that another process has open.
 */
export function eraseCommitteeStore(dataDir: string): void {
  const path = join(dataDir, 'committee.db');
  truncateSync(path);
  syncPath(path);
  for (const suffix of ['-wal', '-shm', '-journal']) rmSync(path + suffix, { force: true });
}

/** Inserts nothing if the sealed secret is null. */
const ADD = 'INSERT INTO epoch_secret (epoch, sealed) SELECT ?1, ?2 WHERE ?2 IS NOT NULL';

class EpochSecretTable {
  /** @param owner the member that the secrets belong to. Sealed secrets cannot be opened for any other owner. */
  constructor(
    private readonly database: Database,
    private readonly storeKey: StoreKey,
    private readonly owner: string,
  ) {}

  put(epoch: number, secrets: EpochSecrets): void {
    const plaintext = encodeCanonical({ kem: secrets.kemSecret, vote: secrets.voteSecret });
    const sealed = this.storeKey.sealing.seal(plaintext, this.context(epoch));
    wipe(plaintext);
    this.database.run(ADD, epoch, sealed);
    // The driver retains a statement's last parameters, so run it again with null. Otherwise anyone with the store key
    // could recover the secret from memory after the epoch is erased.
    this.database.run(ADD, epoch, null);
    wipe(sealed);
  }

  /** @throws SecaggError `cannot_open` if the secrets are sealed under another store key */
  all(): Map<number, EpochSecrets> {
    const secrets = new Map<number, EpochSecrets>();
    for (const [epoch, sealed] of this.database.all('SELECT epoch, sealed FROM epoch_secret')) {
      const plaintext = this.storeKey.sealing.open(sealed as Uint8Array, this.context(epoch as number));
      const { kem, vote } = viewCanonical(plaintext) as { kem: Uint8Array; vote: Uint8Array };
      secrets.set(epoch as number, { kemSecret: copySecret(kem), voteSecret: copySecret(vote) });
      wipe(plaintext, sealed as Uint8Array);
    }
    return secrets;
  }

  /** Reseals the secrets under the current store key if a previous key is configured. */
  reseal(secrets: ReadonlyMap<number, EpochSecrets>): void {
    if (this.storeKey.previous)
      this.database.transaction(() => {
        for (const [epoch, opened] of secrets) {
          this.remove(epoch);
          this.put(epoch, opened);
        }
        failpoint('in-durable:secrets-sealed-anew');
      });
  }

  remove(epoch: number): void {
    this.database.run('DELETE FROM epoch_secret WHERE epoch = ?', epoch);
  }

  private context(epoch: number): string {
    return `epoch-secrets/${this.owner}/${epoch}`;
  }
}
