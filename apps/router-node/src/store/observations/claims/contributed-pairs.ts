/** Stores this node's recent contributions without their noise, so that the node can compare them with the sums. */
import { type Database } from '@secagg/journal/sqlite';
import { nextId, type RowSeal } from '@secagg/node-feature/sealed-rows';
import { type RoundLayout } from '@secagg/schema';

/** This is one week at the default interval, which the pages combine. */
export const REVIEWED_ROUNDS = 28;
/** Also covers the undecided rounds after the latest published one. */
const MAX_ROUNDS = REVIEWED_ROUNDS + 8;

export interface ContributedPair {
  /** The pair's position in the round's catalogue. */
  readonly index: number;
  /** One value for each of the round's fields. */
  readonly units: readonly number[];
  /** The values of the round's own period. Present only if carried totals have changed `units`. */
  readonly periodUnits?: readonly number[];
}

/**
 * Copies the pairs that have requests.
 * @param periodVector the vector before the node added any carried totals
 */
export function listUsedPairs(
  { keys, fields }: RoundLayout,
  vector: Float64Array,
  periodVector = vector,
): ContributedPair[] {
  const width = fields.length;
  return keys.flatMap((_, index) => {
    const units = vector.subarray(index * width, (index + 1) * width);
    if (units[0] <= 0) return [];
    const periodUnits = periodVector.subarray(index * width, (index + 1) * width);
    const isCarried = units.some((value, f) => value !== periodUnits[f]);
    return { index, units: Array.from(units), ...(isCarried && { periodUnits: Array.from(periodUnits) }) };
  });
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

  /** Returns undefined if the node did not contribute to the round, or no longer stores its contribution. */
  get(roundKey: string): ContributedPair[] | undefined {
    const row = this.database.get('SELECT id, body FROM contributed_pairs WHERE round_key = ?', roundKey);
    if (!row) return undefined;
    return JSON.parse(this.sealed.open(row[1], 'contributed_pairs', row[0] as number)) as ContributedPair[];
  }

  /** Like {@link get}, but returns the whole vector, in which unused pairs are zero. */
  getVector(roundKey: string, { keys, fields }: Pick<RoundLayout, 'keys' | 'fields'>): Float64Array | undefined {
    const pairs = this.get(roundKey);
    if (!pairs) return undefined;
    const vector = new Float64Array(keys.length * fields.length);
    for (const { index, units } of pairs) vector.set(units, index * fields.length);
    return vector;
  }

  /** The ids change whenever the stored contributions do. */
  listIds(): number[] {
    return this.database.all('SELECT id FROM contributed_pairs ORDER BY id').map(([id]) => id as number);
  }

  remove(roundKey: string): void {
    this.database.run('DELETE FROM contributed_pairs WHERE round_key = ?', roundKey);
  }

  deleteOlderThan(beforeMs: number): void {
    this.database.run('DELETE FROM contributed_pairs WHERE at_ms < ?', beforeMs);
  }

  clear(): void {
    this.database.run('DELETE FROM contributed_pairs');
  }
}
