/** Writes reports to the disk in group commits, and keeps the state in memory consistent with each commit's outcome. */
import { type SkippedChild } from '@secagg/gateway-formats/nested-spans';
import { type CallAttempt, type IncomingRow, type RowOutcome } from '@secagg/gateway-formats/rows';
import { type Jobs } from '@secagg/host/threads/jobs';
import { type ObservationTables } from '../../store/observations/observation-tables';
import { GroupCommit } from './group-commit';
import { RowAdder, type RowAdderTables } from './row-adder';
import { WriteFailures } from './write-failures';

/** The assumed size of a row that has already been parsed. */
const ROW_BYTES = 256;

export class ReportWriter {
  readonly rows: RowAdder;
  readonly failures = new WriteFailures();
  private readonly commits: GroupCommit;

  constructor(
    private readonly tables: RowAdderTables & Pick<ObservationTables, 'durably'>,
    jobs: Pick<Jobs, 'do'>,
    now: () => number,
  ) {
    this.rows = new RowAdder(tables, now);
    this.commits = new GroupCommit(jobs, (work) => this.transact(work));
  }

  /** Runs `work` in the next group commit, and resolves to its result once that is on disk. */
  write<T>(bytes: number, work: (rows: RowAdder) => T): Promise<T> {
    return this.commits.enqueue(bytes, () => work(this.rows));
  }

  acceptRows(incoming: readonly IncomingRow[]): Promise<RowOutcome[]> {
    return this.write(incoming.length * ROW_BYTES, (rows) => rows.add(incoming));
  }

  withdraw(attempts: readonly CallAttempt[]): Promise<void> {
    return this.write(attempts.length * ROW_BYTES, (rows) => rows.withdraw(attempts));
  }

  skipParents(children: readonly SkippedChild[]): Promise<void> {
    return this.write(children.length * ROW_BYTES, (rows) => rows.skipParents(children));
  }

  private transact<T>(work: () => T): T {
    const { features, requests } = this.tables;
    // A rollback restores only the database.
    const restoreState = this.rows.saveState();
    let result: T;
    try {
      // Free the index entries of deleted rows now, because that is unsafe inside a transaction.
      requests.trimIndex();
      result = this.tables.durably('observations-accepted', work);
    } catch (error) {
      this.failures.recordFailure(error);
      features.notifyOutcome('rolledBack');
      restoreState();
      throw error;
    }
    this.failures.recordSuccess();
    // The rows are now durable, so nothing may reject them. This notification does not throw.
    features.notifyOutcome('committed');
    return result;
  }
}
