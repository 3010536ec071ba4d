/** Stores parts of this node's recent contributions without their noise, for the warning `differs_from_fleet`. */
import { type Database } from '@secagg/journal/sqlite';
import { nextId, type RowSeal } from '@secagg/node-feature/sealed-rows';

/** Covers the latest published round and the undecided rounds after it. */
const MAX_ROUNDS = 8;

export interface ContributedPair {
  /** The pair's position in the round's catalogue. */
  readonly index: number;
  /** One value for each of the round's fields. */
  readonly units: readonly number[];
}

/** All methods that write run in the caller's transaction. */
export class ContributedPairs {
  constructor(
    private readonly database: Database,
    private readonly sealed: RowSeal,
  ) {}

  put(roundKey: string, pairs: readonly ContributedPair[], nowMs: number): void {
    this.remove(roundKey);
    const id = nextId(this.database, 'contributed_pairs');
    const body = this.sealed.seal(JSON.stringify(pairs), 'contributed_pairs', id);
    this.database.insert('contributed_pairs', { id, round_key: roundKey, body, at_ms: nowMs });
    const latest = `SELECT id FROM contributed_pairs ORDER BY id DESC LIMIT ${MAX_ROUNDS}`;
    this.database.run(`DELETE FROM contributed_pairs WHERE id NOT IN (${latest})`);
  }

  get(roundKey: string): ContributedPair[] {
    const row = this.database.get('SELECT id, body FROM contributed_pairs WHERE round_key = ?', roundKey);
    if (!row) return [];
    return JSON.parse(this.sealed.open(row[1], 'contributed_pairs', row[0] as number)) as ContributedPair[];
  }

  remove(roundKey: string): void {
    this.database.run('DELETE FROM contributed_pairs WHERE round_key = ?', roundKey);
  }

  dropOlder(beforeMs: number): void {
    this.database.run('DELETE FROM contributed_pairs WHERE at_ms < ?', beforeMs);
  }

  clear(): void {
    this.database.run('DELETE FROM contributed_pairs');
  }
}
