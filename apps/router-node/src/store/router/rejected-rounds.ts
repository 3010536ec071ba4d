/** Stores why the node did not join recent rounds, so that its status can explain the requests that they cost. */
import { type Database } from '@secagg/journal/sqlite';

export interface RoundRejection {
  /** The name of the check that failed. */
  readonly check: string | undefined;
  readonly problem: string;
}

const MAX_ROUNDS = 64;

/** Returns whether the owner's consent, limits or budget made the node decline the round. */
export const isDecline = ({ check }: RoundRejection): boolean => check?.startsWith('limits.') === true;

export class RejectedRoundTable {
  constructor(private readonly database: Database) {}

  find(cluster: string, round: number): RoundRejection | undefined {
    const sql = 'SELECT check_name, problem FROM rejected_round WHERE cluster = ? AND round = ?';
    const row = this.database.get(sql, cluster, round);
    return row && { check: (row[0] as string | null) ?? undefined, problem: row[1] as string };
  }

  /**
   * Retains a round's first rejection, unless the node later declines the round. For example, a node whose owner
   * consents during a round rejects that round again, because it is then too late.
   */
  add(cluster: string, round: number, rejection: RoundRejection): void {
    const stored = this.find(cluster, round);
    if (stored && (isDecline(stored) || !isDecline(rejection))) return;
    const { database } = this;
    database.transaction(() => {
      const sql = 'INSERT OR REPLACE INTO rejected_round (cluster, round, check_name, problem) VALUES (?, ?, ?, ?)';
      database.run(sql, cluster, round, rejection.check ?? null, rejection.problem);
      database.run('DELETE FROM rejected_round WHERE id <= (SELECT max(id) FROM rejected_round) - ?', MAX_ROUNDS);
    });
  }
}
