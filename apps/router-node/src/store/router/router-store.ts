/** Stores the node's rounds and privacy ledger in `router.db` in the data directory. */
import { join } from 'node:path';
import { Database, StoredJournal } from '@secagg/journal/sqlite';
import { type AssumedCharge } from '@secagg/protocol/internal/core/router/predecessor';
import { routerRole } from '@secagg/protocol/internal/core/router/role';
import { type RouterEvent, type RouterState } from '@secagg/protocol/internal/core/router/state';
import { type Config } from '../../config';
import { AcceptedTokenTable } from './accepted-tokens';
import { BudgetHistory } from './budget-history';
import { ClaimOutcomeTable } from './claim-outcomes';
import { DecidedRoundTable } from './decided-rounds';
import { EndedSessionTable } from './ended-sessions';
import { EvidenceTable, MisbehaviourTable } from './evidence';
import { AggregateTable, CountedRounds, RoundHistory } from './round-history';
import { RejectedRoundTable } from './rejected-rounds';
import { routerMigrations } from './router-migrations';
import { SampledClusterTable } from './sampled-clusters';
import { SigningKeyTable } from './signing-keys';
import { TermsRecordTable } from './terms-record';
import { VectorResultTable } from './vector-results';

export type RouterStore = ReturnType<typeof openRouterStore>;

export type StoreSettings = Pick<Config, 'dataDir'> & Partial<Pick<Config, 'eventsPerSnapshot' | 'groupAccess'>>;

/** @param onFailure must stop the service, because the state in memory may be ahead of the disk */
export function openRouterStore(
  { dataDir, eventsPerSnapshot = 512, groupAccess = false }: StoreSettings,
  authorityKey: Uint8Array,
  onFailure: (error: unknown) => void,
) {
  const database = Database.open(join(dataDir, 'router.db'), routerMigrations, { readable: true, groupAccess });
  try {
    const options = { name: 'router', eventsPerSnapshot, onFailure };
    return createStore(database, new RouterJournal(database, routerRole(authorityKey), options));
  } catch (error) {
    database.close();
    throw error;
  }
}

const createStore = (database: Database, journal: RouterJournal) => ({
  journal,
  claimOutcomes: new ClaimOutcomeTable(database),
  aggregates: new AggregateTable(database),
  history: new RoundHistory(database),
  vectorResults: new VectorResultTable(database),
  counted: new CountedRounds(database),
  evidence: new EvidenceTable(database),
  misbehaviour: new MisbehaviourTable(database),
  decided: new DecidedRoundTable(database),
  rejectedRounds: new RejectedRoundTable(database),
  acceptedTokens: new AcceptedTokenTable(database),
  endedSessions: new EndedSessionTable(database),
  signingKeys: new SigningKeyTable(database),
  sampledClusters: new SampledClusterTable(database),
  termsRecord: new TermsRecordTable(database),
  budgetHistory: journal.history,
  /** Set if this store was restored from a backup. Handle it before doing anything else. */
  restoreFlag: readRestoreFlag(database),
  /** The ledger begins with the first fleet documents, or with a charge that is deferred until they arrive. */
  hasLedger: () => journal.hasBegun || database.get('SELECT 1 FROM restored') !== undefined,
  /** @returns the number of ledger units that are assumed to be spent */
  compensateForRestore: (restoreFlag: RestoreFlag, budgetUnits: number, nowMs: number) =>
    compensateForRestore(database, journal, restoreFlag, budgetUnits, nowMs),
  /** Runs `work` atomically. Its changes are durable when this returns. */
  transaction: <T>(work: () => T): T => database.transaction(work),
  /** Like `transaction`, with failpoints. */
  durably: <T>(name: string, work: () => T): T => database.durably(name, work),
  /** Waits until no other process has the database locked. Throws `unavailable` after `patienceMs`. */
  unlocked: (patienceMs?: number) => database.unlocked(patienceMs),
  check: () => database.checkWritable(),
  close: () => database.close(),
});
/**
 * The flag that `secagg backup` puts in a backup. A restored node must compensate for the state that it has lost before
 * it does anything else (docs/design/protocol.md, "Epochs" and "Privacy cost and ledger").
 */
export interface RestoreFlag {
  /** Undefined if the ledger was lost, and there is no backup. */
  readonly madeAtMs?: number;
  /** The operator's upper bound on spending since the backup. If undefined, the whole budget is assumed to be spent. */
  readonly assumedUnits?: number;
  /** Replaces `assumedUnits` if the authority has bounded the spending of the node's predecessors. */
  readonly charges?: readonly AssumedCharge[];
}

function readRestoreFlag(database: Database): RestoreFlag | undefined {
  const row = database.get('SELECT made_at_ms, assumed_units FROM backup_mark WHERE id = 1');
  return row && { madeAtMs: row[0] as number, ...(row[1] === null ? {} : { assumedUnits: row[1] as number }) };
}

/**
 * Atomically charges the budget that may have been spent, skips the rounds announced so far, and removes the flag. A
 * backup can predate the first fleet documents, which start the journal. In that case the charge is deferred until they
 * arrive.
 */
function compensateForRestore(
  database: Database,
  journal: RouterJournal,
  restoreFlag: RestoreFlag,
  budget: number,
  nowMs: number,
) {
  const charges: readonly { units: number; datedMs?: number }[] = restoreFlag.charges ?? [
    { units: restoreFlag.assumedUnits ?? budget },
  ];
  const isKnown = journal.hasBegun;
  journal.append(isKnown ? charges.map((charge) => ({ type: 'restored', atMs: nowMs, ...charge })) : [], () => {
    if (!isKnown)
      for (const { units, datedMs = null } of charges)
        database.insert('restored', { at_ms: nowMs, units, dated_ms: datedMs });
    database.run('DELETE FROM data_release');
    database.run('DELETE FROM backup_mark');
  });
  return charges.reduce((sum, { units }) => sum + units, 0);
}

/** The router's journal. It also records the budget history, and applies deferred restore charges in its first step. */
export class RouterJournal extends StoredJournal<RouterState, RouterEvent> {
  readonly history = new BudgetHistory(this.database);
  /** Called after the first step is durable. */
  onBegun?: () => void;

  override append(events: readonly RouterEvent[], also?: () => void): void {
    if (events.length === 0) return super.append(events, also);
    const { hasBegun } = this;
    const waiting = hasBegun ? [] : this.readDeferredCharges();
    super.append([...events, ...waiting], () => {
      if (waiting.length > 0) this.database.run('DELETE FROM restored');
      this.history.record(events);
      also?.();
    });
    if (!hasBegun) this.onBegun?.();
  }

  private readDeferredCharges(): RouterEvent[] {
    return this.database
      .rows<{ atMs: number; units: number; datedMs: number | null }>(
        'SELECT at_ms AS atMs, units, dated_ms AS datedMs FROM restored ORDER BY id',
      )
      .map(({ datedMs, ...charge }) => ({ type: 'restored', ...charge, ...(datedMs !== null && { datedMs }) }));
  }
}
