/**
 * Recovers a journal that lacks commits (docs/design/protocol.md, "Numbers and backups"). Each recovery is one
 * transaction under the journal lock, so only one of several replicas performs it.
 */
import {
  hasSkipped,
  listUsedNumbers,
  resumeAfterRollback,
  resumeFromBackup,
} from '@secagg/protocol/internal/core/coordinator/numbering';
import { type CoordinatorEvent, type CoordinatorState } from '@secagg/protocol/internal/core/coordinator/state';
import { takeFreshness } from '@secagg/protocol/internal/core/fleet/freshness';
import { updateFleet } from '@secagg/protocol/internal/core/fleet/update-fleet';
import { ofRoundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { unlessRefused } from '@secagg/schema/internal/problems';
import { type CoordinatorRole, type Decide, JournalBatch } from './journal-batch';
import { parseEpochKey } from '../store/journal-entries';
import { type ReplayedJournal, replayJournal } from './journal-replay';
import { advancePosition, type Checkpoint } from '../store/checkpoint';
import { type JournalLog, type JournalTransaction, readPages } from '../store/journal-log';

interface Recovery extends ReplayedJournal {
  /** The events that this process has appended. Empty if another replica has already recovered the journal. */
  readonly events: readonly CoordinatorEvent[];
}

/**
 * Recovers a database that was restored from a backup, and returns the appended events. Throws `unavailable` without
 * changing anything if it cannot determine which round and epoch numbers were used after the backup.
 */
export const recoverFromBackup = (log: JournalLog, role: CoordinatorRole): Promise<readonly CoordinatorEvent[]> =>
  log.runTransaction(0, async (transaction, { nowMs }) => {
    const backup = await transaction.findRestoredBackup();
    await transaction.settle();
    if (!backup) return [];
    const steps: Decide<undefined>[] = [(state) => resumeFromBackup(state, backup, nowMs)];
    return (await appendSteps(role, transaction, await replay(role, transaction), steps, nowMs)).events;
  });

/**
 * Replays the journal under its lock. Other reads may be stale, for example if a proxy sends them to a standby, so only
 * this one proves that the database has lost commits.
 * @throws RolledBack if the database lacks a commit in the checkpoint
 */
export const replayUnderLock = (
  log: JournalLog,
  role: CoordinatorRole,
  checkpoint: Checkpoint,
): Promise<ReplayedJournal> =>
  log.runTransaction(checkpoint.id, (transaction) => replay(role, transaction), checkpoint);

/**
 * Recovers a database that has lost commits while this process was running.
 * @param known The state in memory, which includes the lost commits.
 * @param unseenMs For how long other replicas may have used numbers without this process seeing them.
 */
export const recoverFromRollback = (
  log: JournalLog,
  role: CoordinatorRole,
  known: CoordinatorState,
  unseenMs: number,
): Promise<Recovery> =>
  log.runTransaction(0, async (transaction, { nowMs }) => {
    const replayed = await replay(role, transaction);
    const used = listUsedNumbers(known);
    const { view, freshness } = known;
    // Store the lost documents again, because a rollback must not undo a revocation.
    const steps: Decide<undefined>[] = [
      (state) => toStep(unlessRefused(() => updateFleet(state.view, view.documents, view.takenAtMs))),
      (state) => toStep(freshness && unlessRefused(() => takeFreshness(state, freshness.proof, nowMs))),
    ];
    if (!hasSkipped(replayed.memory.state, used))
      steps.push((state) => resumeAfterRollback(state, used, unseenMs, nowMs));
    // If a backup has replaced the database, its marker must not cause another recovery at the next start.
    await transaction.settle();
    return appendSteps(role, transaction, replayed, steps, nowMs);
  });

/**
 * Removes the rounds and epochs that cannot be replayed, and skips their numbers. Releases up to 0.11.0 left such a
 * journal if they continued after a failover. The records, transcripts and results of finished rounds are in other
 * tables, and remain. Returns the appended events, of which there are none if the journal is intact.
 */
export const repairJournal = (log: JournalLog, role: CoordinatorRole): Promise<readonly CoordinatorEvent[]> =>
  log.runTransaction(0, async (transaction, { nowMs }) => {
    const brokenKeys = new Set<string>();
    const replayed = await replay(role, transaction, brokenKeys);
    if (brokenKeys.size === 0) return [];
    const epochs = [...brokenKeys].flatMap((key) => parseEpochKey(key) ?? []);
    const roundKeys = [...brokenKeys].filter((key) => parseEpochKey(key) === undefined);
    const used = listUsedNumbers(replayed.memory.state, roundKeys.map(ofRoundKey), epochs);
    const removals: CoordinatorEvent[] = roundKeys.map((key) => ({ type: 'round-released', key }));
    if (epochs.length > 0) removals.push({ type: 'epochs-released', epochs });
    const steps: Decide<undefined>[] = [() => toStep(removals), (state) => resumeAfterRollback(state, used, 0, nowMs)];
    return (await appendSteps(role, transaction, replayed, steps, nowMs)).events;
  });

const toStep = (events: readonly CoordinatorEvent[] = []) => ({ events, reply: undefined });

async function replay(
  role: CoordinatorRole,
  transaction: JournalTransaction,
  brokenKeys?: Set<string>,
): Promise<ReplayedJournal> {
  await transaction.shared?.disableIdleTimeout();
  return replayJournal(role, readPages(transaction.newer), await transaction.snapshot(), brokenKeys);
}

async function appendSteps(
  role: CoordinatorRole,
  transaction: JournalTransaction,
  { memory, position }: ReplayedJournal,
  steps: readonly Decide<undefined>[],
  nowMs: number,
): Promise<Recovery> {
  const batch = new JournalBatch(role, memory, transaction, position.id);
  for (const decide of steps) await batch.addStep(decide(memory.state), decide);
  await batch.write(nowMs);
  return { memory, position: batch.entries.reduce(advancePosition, position), events: batch.events };
}
