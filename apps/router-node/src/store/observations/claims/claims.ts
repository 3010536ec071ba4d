/**
 * Tracks which rounds have reserved this node's data. A round claims its data before the journal records the
 * contribution, and the claim is settled after the journal records the outcome. A claim without a matching journal
 * entry is therefore invalid.
 *
 * A claim covers every waiting row of the round's keys, whether or not the row was sampled, so that no backlog remains
 * after the round. Because updating that many rows is slow, the claim first records only their range of ids. After the
 * contribution is built, {@link Claims.assignNextChunk} writes the round's key into each row. Until it has finished,
 * the claim's column `unmarked_keys` is not null.
 */
import { type Database } from '@secagg/journal/sqlite';
import { ensure } from '@secagg/protocol/internal/core/checks/check';
import { type Discards } from '../sample/discards';
import { type LocalSignalTable } from '../signals/local-signal';
import { type IdRange, type ObservationTable } from '../rows/observations';
import { type PlaceTable } from '../sample/place-table';
import { type ClaimedKeys } from '../rows/waiting-rows';
import { type WorkerFeatures } from '../worker-features';

/** Data that is `unused` waits for the next round. Other data is deleted, because an `abandoned` round may be public. */
export type ClaimOutcome = 'published' | 'abandoned' | 'unused';

export interface Claim {
  readonly roundKey: string;
  /** The number of observations in the contribution. */
  readonly observations: number;
}

/** The observations that a round covers: those of its keys within a range of ids. */
interface Coverage extends IdRange {
  readonly keys: ClaimedKeys;
  /** The number of shared comparisons in the contribution. */
  readonly comparisons?: number;
}

interface SettlementHooks {
  /** Runs at the start of each of the settlement's transactions. */
  readonly beforeRelease?: () => void;
  /** Runs at the end of the last transaction, if the data waits again. */
  readonly afterReturn?: () => void;
}

export class Claims {
  constructor(
    private readonly database: Database,
    private readonly observations: ObservationTable,
    private readonly discards: Discards,
    private readonly places: PlaceTable,
    /** The tables of precomputed data, which a round claims instead of observations. */
    private readonly precomputed: readonly Pick<LocalSignalTable, 'remove' | 'requeue'>[],
    private readonly features: WorkerFeatures,
    /** Called in the transaction that deletes a claim. */
    private readonly onSettled: (roundKey: string, outcome: ClaimOutcome) => void,
  ) {}

  /** Returns the ids that a new round may use. The range excludes claimed rows that are not assigned yet. */
  findUnclaimedRange(): IdRange {
    const after = this.database.get('SELECT coalesce(max(until_id), 0) FROM claim WHERE unmarked_keys IS NOT NULL');
    return { after: after?.[0] as number, until: this.observations.nextId - 1 };
  }

  /**
   * Records a claim, in the caller's transaction.
   * @throws SecaggError `stale_round` if the round already has a claim
   */
  put({ roundKey, observations }: Claim, coverage?: Coverage): void {
    const isNew = this.database.get('SELECT 1 FROM claim WHERE round_key = ?', roundKey) === undefined;
    ensure('round.once', isNew, 'stale_round', 'this node has already selected its data for the round');
    const omitted = coverage ? this.discards.omitted : 0;
    this.discards.addOmitted(-omitted);
    if (coverage) this.markClaimedUntil(coverage.until);
    if (coverage) this.places.claim(roundKey);
    const claim = {
      round_key: roundKey,
      observations,
      omitted,
      comparisons: coverage?.comparisons ?? 0,
      after_id: coverage?.after ?? 0,
      until_id: coverage?.until ?? 0,
      unmarked_keys: coverage ? JSON.stringify(coverage.keys) : null,
    };
    // A conflict is possible only in the adversary tests, which disable the check above.
    const onConflict = 'ON CONFLICT (round_key) DO UPDATE SET observations = observations + excluded.observations';
    this.database.insert('claim', claim, onConflict);
  }

  /** Records that a round may have used every request up to this id, so that no later report replaces one of them. */
  markClaimedUntil(id: number): void {
    this.database.run('UPDATE state SET claimed_until_id = ?', id);
  }

  /** Replaces the estimates of a claim whose rows were read after it was recorded, in the caller's transaction. */
  setCounts({ roundKey, observations }: Claim, comparisons: number): void {
    const sql = 'UPDATE claim SET observations = ?, comparisons = ? WHERE round_key = ?';
    this.database.run(sql, observations, comparisons, roundKey);
  }

  all(): Claim[] {
    return this.database.rows('SELECT round_key AS roundKey, observations FROM claim ORDER BY round_key');
  }

  /**
   * Assigns a chunk of claimed rows to their round, in a transaction. Call this until it returns true before anything
   * returns rows to the waiting state or gives them new ids.
   * @param exceptKey the key of a round to skip
   * @returns whether the rows of all other claims are assigned
   */
  assignNextChunk(exceptKey: string | null = null): boolean {
    const [claim] = this.database.rows<IdRange & { roundKey: string; keys: string }>(
      `SELECT round_key AS roundKey, after_id AS after, until_id AS until, unmarked_keys AS keys FROM claim
       WHERE unmarked_keys IS NOT NULL AND round_key IS NOT ? LIMIT 1`,
      exceptKey,
    );
    if (!claim) return true;
    this.database.transaction(() => {
      const last = this.observations.assignChunk(claim.keys, claim, claim.roundKey);
      this.database.run(
        'UPDATE claim SET after_id = ?1, unmarked_keys = iif(?1 < until_id, unmarked_keys, NULL) WHERE round_key = ?2',
        last,
        claim.roundKey,
      );
    });
    return false;
  }

  /**
   * Requeues or deletes a chunk of a round's data, in a transaction. The last chunk also deletes the claim.
   * @returns whether the claim is settled
   */
  settleNextChunk(
    roundKey: string,
    outcome: ClaimOutcome,
    { beforeRelease, afterReturn }: SettlementHooks = {},
  ): boolean {
    // The unassigned rows of an unused claim wait again as soon as the claim is deleted.
    if (!this.assignNextChunk(outcome === 'unused' ? roundKey : null)) return false;
    return this.database.durably('observations-released', () => {
      beforeRelease?.();
      const done =
        outcome === 'unused'
          ? this.observations.requeueClaimedChunk(roundKey)
          : this.observations.deleteClaimedChunk(roundKey) && this.places.deleteClaimedChunk(roundKey);
      if (done) {
        if (outcome === 'unused') {
          const omitted = this.database.get('SELECT omitted FROM claim WHERE round_key = ?', roundKey)?.[0] ?? 0;
          this.discards.addOmitted(omitted as number);
          for (const table of [this.places, ...this.precomputed]) table.requeue(roundKey);
          this.features.notify({ kind: 'returned', roundKey });
        } else {
          for (const table of this.precomputed) table.remove(roundKey);
          const claimed = 'SELECT total(comparisons) FROM claim WHERE round_key = ?';
          this.database.run(`UPDATE state SET comparisons = comparisons + (${claimed})`, roundKey);
        }
        this.onSettled(roundKey, outcome);
        this.database.run('DELETE FROM claim WHERE round_key = ?', roundKey);
        if (outcome === 'unused') afterReturn?.();
      }
      return done;
    });
  }

  clear(): void {
    this.database.run('DELETE FROM claim');
    this.places.clear();
  }
}
