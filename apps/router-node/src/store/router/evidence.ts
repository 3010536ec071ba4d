/** Stores evidence against other parties, which anyone can verify with the authority's public key. */
import { type Database } from '@secagg/journal/sqlite';
import { type Misbehaviour } from '@secagg/protocol/internal/accountability/evidence/verify-evidence';
import { type Signed } from '@secagg/schema';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { MAX_EVIDENCE } from '../retention-limits';

interface EvidenceEntry {
  readonly roundKey: string;
  readonly receipt: Uint8Array;
  /** False for entries that contain only the receipt, which older releases wrote. */
  readonly hasMessage: boolean;
  readonly atMs: number;
}

export class EvidenceTable {
  constructor(
    private readonly database: Database,
    private readonly kept = MAX_EVIDENCE,
  ) {}

  /**
   * @param message the encoded evidence
   * @returns false if evidence for the round already exists
   */
  put(roundKey: string, receipt: Signed, message: Uint8Array, nowMs: number): boolean {
    const row = { round_key: roundKey, receipt: signedMessage.encode(receipt), message, at_ms: nowMs };
    const isNew = this.database.insert('evidence', row, 'ON CONFLICT DO NOTHING') > 0;
    const old = 'SELECT round_key FROM evidence ORDER BY at_ms DESC, round_key LIMIT -1 OFFSET ?';
    if (isNew) this.database.run(`DELETE FROM evidence WHERE round_key IN (${old})`, this.kept);
    return isNew;
  }

  /** Returns the latest 100 entries, latest first. */
  list(): EvidenceEntry[] {
    return this.database
      .rows<Omit<EvidenceEntry, 'hasMessage'> & { readonly hasMessage: 0 | 1 }>(
        `SELECT round_key AS roundKey, receipt, typeof(message) <> 'null' AS hasMessage, at_ms AS atMs FROM evidence
         ORDER BY at_ms DESC LIMIT 100`,
      )
      .map((entry) => ({ ...entry, hasMessage: entry.hasMessage === 1 }));
  }

  message(roundKey: string): Uint8Array | undefined {
    return (this.database.get('SELECT message FROM evidence WHERE round_key = ?', roundKey)?.[0] ?? undefined) as
      | Uint8Array
      | undefined;
  }
}

interface MisbehaviourEntry {
  readonly kind: string;
  readonly party: string;
  readonly serial: number;
  readonly cluster: string | null;
  readonly round: number | null;
  readonly atMs: number;
}

/** Stores at most one proof for each kind of misbehaviour, party and key. */
export class MisbehaviourTable {
  constructor(private readonly database: Database) {}

  /** @returns false if an equivalent proof is already stored */
  put(proven: Misbehaviour, message: Uint8Array, nowMs: number): boolean {
    const { kind, party, serial, publicKey: public_key, cluster = null, round = null } = proven;
    const row = { kind, party, public_key, serial, cluster, round, message, at_ms: nowMs };
    return this.database.insert('misbehaviour', row, 'ON CONFLICT DO NOTHING') > 0;
  }

  /** Returns the latest 100 entries, latest first. */
  list(): MisbehaviourEntry[] {
    return this.database.rows(
      'SELECT kind, party, serial, cluster, round, at_ms AS atMs FROM misbehaviour ORDER BY at_ms DESC LIMIT 100',
    );
  }

  message(kind: string, party: string, serial: number): Uint8Array | undefined {
    return this.database.get(
      'SELECT message FROM misbehaviour WHERE kind = ? AND party = ? AND serial = ?',
      kind,
      party,
      serial,
    )?.[0] as Uint8Array | undefined;
  }

  listKinds(party: string, publicKey: Uint8Array): string[] {
    return this.database
      .all('SELECT kind FROM misbehaviour WHERE party = ? AND public_key = ? ORDER BY kind', party, publicKey)
      .map(([kind]) => kind as string);
  }
}
