/** Background tasks that any replica can run. They are queued in the same transaction as the event that causes them. */
import { type CiphertextSum } from '@secagg/crypto/internal/suites/vector-cipher';
import { type Part } from '@secagg/host/parts';
import { isOpenable } from '@secagg/protocol/internal/core/coordinator/open-sums';
import { acceptedContribution } from '@secagg/protocol/internal/core/coordinator/round-helpers';
import {
  type CoordinatorEvent,
  type CoordinatorState,
  type RoundState,
} from '@secagg/protocol/internal/core/coordinator/state';
import { isFinalPhase } from '@secagg/schema/internal/final-phase';
import { sql } from 'kysely';
import { type RuntimeState } from '../state/runtime-state';
import { getRoundKey } from '../store/journal-entries';
import { publish } from '../rounds/round-driver';
import { type RoundFinisher } from '../rounds/round-finisher';
import { type UnstoredRounds } from '../rounds/unstored-rounds';
import { type TaskChange, type TaskKind } from '../store/journal-log';
import { TASKS } from '../tasks';
import { type PartialSum, type ReplicaStore, type Task } from './replica-store';

/** Returns the task changes that an event causes, given the state after the event. */
export function getTaskChanges(event: CoordinatorEvent, state: CoordinatorState): TaskChange[] {
  if (event.type === 'round-released') return [queueTask('prune', event.key)];
  const roundKey = getRoundKey(event);
  const round = roundKey === undefined ? undefined : state.rounds.get(roundKey);
  if (roundKey === undefined || !round) return [];
  if (event.type === 'round-closed') return [queueSums(roundKey)];
  if (isFinalPhase(round.phase)) {
    // Retain the sums of an undecided round, because late votes may still decide it.
    const over = round.phase === 'undecided' ? [] : [removeTasks(['sum', 'publish'], roundKey)];
    return [...over, queueTask('finish', roundKey)];
  }
  return event.type === 'answer-received' && isOpenable(round) ? [queueTask('publish', roundKey)] : [];
}

/**
 * The number of contributions per `sum` task: enough to justify a lease, but few enough to spread a round over
 * replicas.
 */
const CONTRIBUTIONS_PER_PART = 64;

/** Queues one `sum` task for each part of the round's contributions, split in order of acceptance. */
export const queueSums = (roundKey: string): TaskChange => sql`
  INSERT INTO tasks (kind, round_key, part, first_id, last_id)
  SELECT 'sum', ${roundKey}, part, min(journal_id), max(journal_id) FROM (
    SELECT journal_id, (row_number() OVER (ORDER BY journal_id) - 1) / ${sql.lit(CONTRIBUTIONS_PER_PART)} AS part
    FROM contributions WHERE round_key = ${roundKey}
  ) AS numbered GROUP BY part
  ON CONFLICT DO NOTHING`;

/** Requeues the task if it already exists, because its inputs may have changed since it was leased. */
export const queueTask = (kind: Exclude<TaskKind, 'sum'>, roundKey: string): TaskChange => sql`
  INSERT INTO tasks (kind, round_key) VALUES (${kind}, ${roundKey})
  ON CONFLICT (kind, round_key, part) DO UPDATE SET holder = NULL, leased_until_ms = 0`;

export const removeTasks = (kinds: readonly TaskKind[], roundKey: string): TaskChange =>
  sql`DELETE FROM tasks WHERE round_key = ${roundKey} AND kind IN (${sql.join(kinds)})`;

/** How often to poll for tasks without an event, in case a lease holder has died. */
const POLL_MS = 500;
/** The number of concurrent tasks. Having two prevents a long transcript from delaying another round's result. */
const CONCURRENCY = 2;

/** The background task under which a failure of each kind is reported. */
const REPORTED_AS = {
  sum: TASKS.roundSums,
  publish: TASKS.roundSums,
  finish: TASKS.roundRecord,
  prune: TASKS.roundCleanup,
} satisfies Record<TaskKind, unknown>;

/** Claims and runs queued tasks. Every replica has one runner. */
export class TaskRunner implements Part {
  private readonly timer: Part;
  /** The tasks whose last run on this replica failed, by subject. */
  private readonly failed = new Map<string, Task>();
  /** Each worker runs until the queue is empty. */
  private readonly workers: (Promise<void> | undefined)[] = [];
  private again = false;
  private stopped = false;

  /**
   * @param leaseMs How long a task stays claimed after this replica dies. If the replica only stalls for that long, the
   * task may run twice, which is harmless. A task that fails is retried when its lease expires.
   */
  constructor(
    private readonly runtime: RuntimeState,
    private readonly store: ReplicaStore,
    private readonly finisher: Pick<RoundFinisher, 'finishRound'>,
    private readonly unstored: Pick<UnstoredRounds, 'listOverdue'>,
    private readonly leaseMs: number,
  ) {
    this.timer = runtime.tasks.every(TASKS.taskQueue, POLL_MS, () => this.poll());
  }

  start(): void {
    this.runtime.journal.onEvent((event) => {
      if (getTaskChanges(event, this.runtime.journal.state).length > 0) this.wake();
    });
    this.timer.start?.();
  }

  /** Resolves when the tasks in progress have finished. */
  async stop(): Promise<void> {
    this.stopped = true;
    await this.timer.stop?.();
    await Promise.all(this.workers.filter((worker) => worker !== undefined));
  }

  private async poll(): Promise<void> {
    this.wake();
    // If a record was deleted while its round was in the journal, no task exists that would end the cluster's pause.
    for (const { key, isFinished } of this.unstored.listOverdue())
      if (isFinished) await this.store.ensureFinishTask(key);
    // Another replica may have completed a task that failed here.
    for (const [subject, task] of this.failed) {
      if (await this.store.hasTask(task)) continue;
      this.failed.delete(subject);
      this.runtime.tasks.recordSuccess(REPORTED_AS[task.kind], subject);
    }
  }

  private wake(): void {
    this.again = true;
    for (let i = 0; i < CONCURRENCY; i++) {
      this.workers[i] ??= this.work().finally(() => {
        this.workers[i] = undefined;
        if (this.again && !this.stopped) this.wake();
      });
    }
  }

  private async work(): Promise<void> {
    for (;;) {
      // Reset the flag first, because a later wake-up may be for a task that this query misses.
      this.again = false;
      const task = this.stopped ? undefined : await this.claim();
      if (!task) return;
      const subject = `${task.kind} ${task.roundKey} ${task.part}`;
      const run = () => this.withLease(task, this.run(task));
      if (await this.runtime.tasks.attempt(REPORTED_AS[task.kind], run, { subject })) this.failed.delete(subject);
      else this.failed.set(subject, task);
    }
  }

  private async claim(): Promise<Task | undefined> {
    let task: Task | undefined;
    const claim = async () => (task = await this.store.claimTask(this.leaseMs));
    await this.runtime.tasks.attempt(TASKS.taskQueue, claim, { subject: 'claim' });
    return task;
  }

  /** Renews the lease while the task is running. */
  private async withLease(task: Task, doing: Promise<void>): Promise<void> {
    const renewing = setInterval(
      () => void this.store.renewTask(task, this.leaseMs).catch(() => undefined),
      this.leaseMs / 3,
    );
    try {
      await doing;
    } finally {
      clearInterval(renewing);
    }
  }

  private async run(task: Task): Promise<void> {
    const { journal } = this.runtime;
    // This replica may not have seen the event that queued the task yet.
    await journal.fresh();
    const round = journal.state.rounds.get(task.roundKey);
    if (task.kind === 'prune') await this.store.pruneRound(task.roundKey);
    else if (round && task.kind === 'sum') return this.store.endSum(task, await this.addUp(task, round));
    else if (round && task.kind === 'publish') await this.publish(task.roundKey, round);
    else if (round && task.kind === 'finish') await this.finisher.finishRound(task.roundKey);
    await this.store.endTask(task);
  }

  private async addUp(task: Task, round: RoundState): Promise<PartialSum[]> {
    const sums = new Map<number, CiphertextSum>();
    for await (const { bytes } of this.store.readTaskContributions(task)) {
      const { checked, contribution } = acceptedContribution(bytes);
      const { group } = checked.header;
      const sum = sums.get(group) ?? round.verified.cipher().newSum();
      sums.set(group, sum);
      sum.addPacked(contribution.ciphertext);
    }
    return [...sums].map(([group, sum]) => ({ group, words: sum.toPacked() }));
  }

  private async publish(key: string, round: RoundState): Promise<void> {
    if (isFinalPhase(round.phase)) return;
    const sums = Array.from({ length: round.verified.config.groups }, () => round.verified.cipher().newSum());
    for (const { group, words } of await this.store.partialSums(key)) sums[group].addPacked(words);
    try {
      await publish(this.runtime, key, round, sums);
    } finally {
      for (const sum of sums) sum.wipe();
    }
  }
}
