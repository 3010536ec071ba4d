/**
 * Stores verified rounds and their proofs in `parent.db`. A round's `total_ms` column is the only record of which total
 * contains it, so a crash cannot put a round in two totals or lose it from one.
 */
import { createHash } from 'node:crypto';
import { join } from 'node:path';
import { isDiskFault } from '@secagg/host/faults';
import { Database, type Migration, type SqlValue } from '@secagg/journal/sqlite';
import { addUp, catalogueOf, largestOf, sumsOfRound } from '@secagg/protocol/internal/cohorts/cohort-sums';
import { type OpenedSums } from '@secagg/protocol/internal/core/result/audited-round';
import { type AttestedOutcome, type CohortRound, SecaggError } from '@secagg/schema';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { type CohortSums, cohortSumsMessage } from '@secagg/schema/internal/messages/total';
import { attestedOutcomeMessage } from '@secagg/schema/internal/messages/transcript';

const migrations: readonly Migration[] = [
  {
    number: 1,
    sql: `
      CREATE TABLE documents (
        fleet TEXT NOT NULL, policy_version INTEGER NOT NULL, roster_version INTEGER NOT NULL,
        policy BLOB NOT NULL, roster BLOB NOT NULL,
        PRIMARY KEY (fleet, policy_version, roster_version)
      ) STRICT;
      CREATE TABLE rounds (
        fleet TEXT NOT NULL, cluster TEXT NOT NULL, round INTEGER NOT NULL, epoch INTEGER NOT NULL,
        policy_version INTEGER NOT NULL, roster_version INTEGER NOT NULL, taken_ms INTEGER NOT NULL,
        outcome BLOB NOT NULL, sums BLOB NOT NULL,
        total_ms INTEGER, -- names the total that it is in; null until the next one is closed
        PRIMARY KEY (fleet, cluster, round)
      ) STRICT;
      CREATE INDEX rounds_of_total ON rounds (total_ms);`,
  },
  {
    number: 2,
    sql: `
      -- Which sums can be added, and how many.
      ALTER TABLE rounds ADD COLUMN catalogue TEXT;
      ALTER TABLE rounds ADD COLUMN largest INTEGER;`,
  },
  {
    number: 3,
    sql: `
      -- What the rounds of a total come to, so that nobody can make the parent add them up again and again.
      CREATE TABLE totals (total_ms INTEGER PRIMARY KEY, sums BLOB NOT NULL) STRICT;`,
  },
];

/** The maximum number of rounds in one total. */
const MAX_ROUNDS = 10_000;

/** The latest stored round of a cohort. */
export interface NewestRound {
  readonly round: number;
  readonly epoch: number;
  readonly takenMs: number;
}

export class ParentStore {
  /** Caches the most recently requested total in full, because each cohort requests it minus its own rounds. */
  private whole: { readonly totalMs: number; readonly sums: CohortSums } | undefined;

  private constructor(private readonly database: Database) {}

  static open(dataDir: string, groupAccess: boolean): ParentStore {
    const database = Database.open(join(dataDir, 'parent.db'), migrations, { groupAccess });
    // Backfill the rounds that were stored before the second migration and are not in a total yet.
    const waiting = database.all('SELECT rowid, sums FROM rounds WHERE catalogue IS NULL AND total_ms IS NULL');
    for (const [id, sums] of waiting) {
      const addition = describeSums(cohortSumsMessage.decode(sums as Uint8Array));
      database.run('UPDATE rounds SET catalogue = ?, largest = ? WHERE rowid = ?', ...addition, id);
    }
    return new ParentStore(database);
  }

  newest(fleet: string, cluster: string): NewestRound | undefined {
    return this.database
      .rows<NewestRound>(
        `SELECT round, epoch, taken_ms AS takenMs FROM rounds WHERE fleet = ? AND cluster = ?
         ORDER BY round DESC LIMIT 1`,
        fleet,
        cluster,
      )
      .at(0);
  }

  /** Returns the fleets that have stored rounds. */
  fleets(): string[] {
    return this.database.all('SELECT DISTINCT fleet FROM rounds').map(([fleet]) => String(fleet));
  }

  /**
   * Stores a round durably. Returns false for a duplicate: a cohort's rounds arrive in order, so any round that is not
   * above the latest has already been counted.
   */
  take(opened: OpenedSums, outcome: AttestedOutcome, nowMs: number): boolean {
    const { view, config } = opened.round;
    const { cluster, round, epoch, policy_version: policy, roster_version: roster } = config;
    const sums = sumsOfRound(opened);
    return this.write('round-taken', () => {
      if (round <= (this.newest(view.fleet, cluster)?.round ?? 0)) return false;
      const documents = [view.documents.policy, view.documents.roster].map((each) => signedMessage.encode(each));
      const add = 'INSERT OR REPLACE INTO documents VALUES (?, ?, ?, ?, ?)';
      this.database.run(add, view.fleet, policy, roster, ...documents);
      const [catalogue, largest] = describeSums(sums);
      this.database.insert('rounds', {
        fleet: view.fleet,
        cluster,
        round,
        epoch,
        policy_version: policy,
        roster_version: roster,
        taken_ms: nowMs,
        outcome: attestedOutcomeMessage.encode(outcome),
        sums: cohortSumsMessage.encode(sums),
        catalogue,
        largest,
      });
      return true;
    });
  }

  /**
   * Assigns every pending round to a total. There is one total per catalogue, and another is started if a total is full
   * or its sums would exceed the safe integer range.
   * @returns The timestamps that identify the new totals.
   */
  closeTotals(nowMs: number): number[] {
    const waiting = this.database.all(
      'SELECT rowid, catalogue, largest FROM rounds WHERE total_ms IS NULL ORDER BY taken_ms, rowid',
    );
    if (waiting.length === 0) return [];
    return this.write('totals-closed', () => {
      const closed: number[] = [];
      const open = new Map<SqlValue, { readonly totalMs: number; rounds: number; room: number }>();
      const last = this.lastTotal();
      for (const [id, catalogue, largest] of waiting) {
        let total = open.get(catalogue);
        if (!total || total.rounds === MAX_ROUNDS || Number(largest) > total.room) {
          total = { totalMs: Math.max(nowMs, last + 1) + closed.length, rounds: 0, room: Number.MAX_SAFE_INTEGER };
          open.set(catalogue, total);
          closed.push(total.totalMs);
        }
        total.rounds += 1;
        total.room -= Number(largest);
        this.database.run('UPDATE rounds SET total_ms = ? WHERE rowid = ?', total.totalMs, id);
      }
      for (const totalMs of closed)
        this.database.insert('totals', {
          total_ms: totalMs,
          sums: cohortSumsMessage.encode(addUp(this.readParts(totalMs))),
        });
      return closed;
    });
  }

  /** Returns the first total after `afterMs` that contains rounds from a fleet other than `fleet`. */
  nextTotal(afterMs: number, fleet: string): number | undefined {
    const found = this.database.get(
      'SELECT total_ms FROM rounds WHERE total_ms > ? AND fleet <> ? ORDER BY total_ms LIMIT 1',
      afterMs,
      fleet,
    );
    return found && Number(found[0]);
  }

  /** Returns a total's sums without the rounds of `fleet`. The total must also contain other fleets' rounds. */
  getSums(totalMs: number, fleet: string): CohortSums {
    if (this.whole?.totalMs !== totalMs) this.whole = { totalMs, sums: this.readTotal(totalMs) };
    const { sums: whole } = this.whole;
    const own = this.readParts(totalMs, fleet);
    return {
      ...whole,
      rounds: whole.rounds.filter((round) => round.fleet !== fleet),
      sums: whole.sums.map((sum, i) => own.reduce((left, part) => left - part.sums[i], sum)),
    };
  }

  proof(fleet: string, cluster: string, round: number): CohortRound | undefined {
    const rows = this.database.rows<Record<'policy' | 'roster' | 'outcome', Uint8Array>>(
      `SELECT policy, roster, outcome FROM rounds JOIN documents USING (fleet, policy_version, roster_version)
       WHERE fleet = ? AND cluster = ? AND round = ?`,
      fleet,
      cluster,
      round,
    );
    const row = rows.at(0);
    return (
      row && {
        v: 1,
        policy: signedMessage.decode(row.policy),
        roster: signedMessage.decode(row.roster),
        outcome: attestedOutcomeMessage.decode(row.outcome),
      }
    );
  }

  /**
   * Deletes totals older than `retentionMs`. Each cohort's latest round is retained outside any total, so that no round
   * is counted twice.
   */
  release(nowMs: number, retentionMs: number): void {
    const beforeMs = nowMs - retentionMs;
    this.write('totals-released', () => {
      // A total dated in the future results from a clock that was ahead, so judge its age by its rounds.
      const old = this.database.all(
        `SELECT total_ms FROM rounds WHERE total_ms > 0 AND total_ms < ?1
         UNION SELECT total_ms FROM rounds WHERE total_ms > ?2 GROUP BY total_ms HAVING max(taken_ms) < ?1`,
        beforeMs,
        nowMs + retentionMs,
      );
      for (const [totalMs] of old) {
        this.database.run(
          `DELETE FROM rounds WHERE total_ms = ? AND round < (
             SELECT max(round) FROM rounds AS each WHERE each.fleet = rounds.fleet AND each.cluster = rounds.cluster)`,
          totalMs,
        );
        this.database.run('UPDATE rounds SET total_ms = 0 WHERE total_ms = ?', totalMs);
        this.database.run('DELETE FROM totals WHERE total_ms = ?', totalMs);
      }
      this.database.run(
        `DELETE FROM documents WHERE (fleet, policy_version, roster_version) NOT IN (
           SELECT fleet, policy_version, roster_version FROM rounds)`,
      );
    });
  }

  /** Throws if the store is not writable. */
  check(): void {
    this.database.checkWritable();
  }

  close(): void {
    this.database.close();
  }

  /** Runs a durable write. Throws `unavailable` if the disk is not writable; reads continue to work. */
  private write<T>(name: string, work: () => T): T {
    try {
      return this.database.durably(name, work);
    } catch (error) {
      throw isDiskFault(error) ? new SecaggError('unavailable', "the parent's disk is not writable") : error;
    }
  }

  /** Returns a full total. Totals closed before the third migration have no row, and are summed on demand. */
  private readTotal(totalMs: number): CohortSums {
    const row = this.database.get('SELECT sums FROM totals WHERE total_ms = ?', totalMs);
    return row ? cohortSumsMessage.decode(row[0] as Uint8Array) : addUp(this.readParts(totalMs));
  }

  /** @param fleet Restricts the result to one fleet. Defaults to all fleets. */
  private readParts(totalMs: number, fleet: string | null = null): CohortSums[] {
    return this.database
      .all('SELECT sums FROM rounds WHERE total_ms = ? AND fleet = coalesce(?, fleet)', totalMs, fleet)
      .map(([sums]) => cohortSumsMessage.decode(sums as Uint8Array));
  }

  private lastTotal(): number {
    return Number(this.database.get('SELECT max(total_ms) FROM rounds')?.[0] ?? 0);
  }
}

/**
 * Returns the catalogue hash, which determines the sums that can be added, and the largest value, which limits how
 * many.
 */
const describeSums = (sums: CohortSums): [catalogue: string, largest: number] => [
  createHash('sha256').update(catalogueOf(sums)).digest('hex'),
  largestOf(sums),
];
