/**
 * Stores the pairs that the policy signs. They divide the waiting rows into buckets, which either share a full store or
 * have a quota each.
 *
 * The store does not evict at a pair's limit. Otherwise, a coordinator could stall the rounds until old rows had
 * displaced those of the period that it then announces. Unlisted names share one bucket, so that inventing names gains
 * no space.
 */
import { PairMatcher } from '@secagg/gateway-formats/pair-matcher';
import { type Database } from '@secagg/journal/sqlite';
import { type DrawnRow, trimLargest } from '@secagg/schema/internal/layout/select-rows';
import { listSignedKeys, type SignedPairs } from '@secagg/schema/internal/layout/signed-pairs';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';

/** All names outside the signed lists share this bucket, so that inventing names gains no space. */
const UNLISTED = '';

export class PairBuckets {
  /** Undefined unless the policy signs pairs. All rows are then in one bucket. */
  signed: SignedPairs | undefined;
  matcher: PairMatcher | undefined;
  private keys: ReadonlySet<string> = new Set();

  constructor(private readonly database: Database) {
    const [text] = database.get('SELECT signed_pairs FROM period_state') as [string | null];
    this.adopt(text === null ? undefined : (JSON.parse(text) as SignedPairs));
    database.trackMemory(() => {
      const { signed, matcher, keys } = this;
      return () => Object.assign(this, { signed, matcher, keys });
    });
  }

  set(signed: SignedPairs | undefined): void {
    this.database.run('UPDATE period_state SET signed_pairs = ?', signed ? JSON.stringify(signed) : null);
    this.adopt(signed);
  }

  /** All names that count as one pair share its bucket. */
  getBucket(servedKey: string): string {
    return this.matcher ? this.getMatchedBucket(this.matcher.matchKey(servedKey)) : UNLISTED;
  }

  /** Returns the bucket of a key that was already matched with the signed pairs. */
  getMatchedBucket(key: string): string {
    return this.keys.has(key) || isWatchKey(key) ? key : UNLISTED;
  }

  /** Returns true if a round with these keys matches every name as the buckets do. */
  matchesLike(roundKeys: readonly string[]): boolean {
    const pairs = roundKeys.filter((key) => !isWatchKey(key));
    return this.signed !== undefined && pairs.length === this.keys.size && pairs.every((key) => this.keys.has(key));
  }

  /** Returns true if the policy signs exactly this key. */
  isSigned(key: string): boolean {
    return this.keys.has(key);
  }

  isUnlisted(key: string): boolean {
    return this.signed !== undefined && this.getBucket(key) === UNLISTED;
  }

  /** Divides rows into those that a store of this size retains, and those that it evicts. */
  divide(rows: readonly DrawnRow[], size: number): Record<'retained' | 'spare', readonly DrawnRow[]> {
    if (rows.length <= size) return { retained: rows, spare: [] };
    const retained = trimLargest(rows, size, ({ key }) => this.getBucket(key));
    const ids = new Set(retained.map(({ id }) => id));
    return { retained, spare: rows.filter(({ id }) => !ids.has(id)) };
  }

  /** Returns an upper bound on the number of distinct keys that wait for a round. */
  private countWaitingKeys(): number {
    const sql = 'SELECT (SELECT count(*) FROM observation_count) + (SELECT count(*) FROM served_count)';
    return this.database.get(sql)?.[0] as number;
  }

  private adopt(signed: SignedPairs | undefined): void {
    this.signed = signed;
    this.matcher = signed && new PairMatcher(signed, () => this.countWaitingKeys());
    this.keys = new Set(signed && listSignedKeys(signed));
  }
}
