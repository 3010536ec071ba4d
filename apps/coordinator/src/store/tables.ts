/**
 * The table types for Kysely (see apps/coordinator/README.md). The connections ensure that integers are safe integers and that
 * bytes are Uint8Arrays.
 */
import { type Bytes, type PartyId, type RoundPhase } from '@secagg/schema';
import { type Generated } from 'kysely';

interface SuspicionRow {
  cluster: string;
  router: string;
  rounds: number;
  flagged: number;
  expected: number;
  named_in_round: number | null;
  quarantined_after: number | null;
}

export interface Tables {
  journal: { id: number; round_key: string | null; type: string; body: Bytes };
  contributions: {
    journal_id: Generated<number>;
    round_key: string;
    router: PartyId;
    bytes: Bytes;
    /** Set only on PostgreSQL, for contributions stored outside the journal. */
    header: Generated<Bytes | null>;
  };
  open_rounds: { round_key: string; lane: number; room: number; taken: Generated<number> };
  finished_rounds: {
    round_key: string;
    cluster: string;
    round: number;
    phase: RoundPhase;
    contributions: number;
    decision: Bytes | null;
    finished_at_ms: number;
    signal: string | null;
    /** Null if the record predates this column. */
    is_empty: Generated<number | null>;
    summary: Generated<string | null>;
    /** JSON. This column and the next are null until retention removes the round from the journal. */
    participation: Generated<string | null>;
    attestations: Generated<number | null>;
  };
  regression_checkpoints: { cluster: string; round: number; body: string };
  /** `body` is empty unless an earlier release wrote the row. Deleting a row also deletes its parts. */
  transcripts: { round_key: string; finished_at_ms: number; body: Bytes };
  /** `start` is the part's byte offset in the encoded transcript. */
  transcript_parts: { round_key: string; start: number; framing: Bytes; ciphertext: Bytes | null };
  operator_nonces: { operator: string; nonce: Bytes; expires_at_ms: number };
  snapshots: { name: string; body: Bytes };
  /** The service neither reads nor writes this table and the next, but their rows survive migrations and backups. */
  suspicion_clusters: { cluster: string; rounds: number; latest_round: number };
  suspicion: SuspicionRow;
  tasks: {
    kind: string;
    round_key: string;
    part: Generated<number>;
    first_id: Generated<number>;
    last_id: Generated<number>;
    holder: string | null;
    leased_until_ms: Generated<number>;
  };
  partial_sums: { round_key: string; part: number; group_index: number; words: Bytes };
  /** Has one row if the database was restored from a backup and has not been used since; otherwise empty. */
  backup_mark: { id: number; made_at_ms: number | null; assumed_numbers: number | null };
  /** Has one row on PostgreSQL, which identifies the server and table that hold the journal. */
  home: { id: number; place: string };
  waiting_routers: { replica: string; cluster: string; routers: string; seen_at_ms: number };
}
