/** Locks databases and fails their commits while rounds are running. */
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { openSqlite, whenUnlocked } from '@secagg/journal/sqlite';
import { formatStack } from '@secagg/sandbox/report';
import { pollUntil } from '@secagg/test-support/wait';
import { type Fixture, subject } from '@secagg/testbed/crashes/fixture';
import { type Need } from '../points';
import { type StoreFault } from './draw-faults';
import { failCommit } from './failing-commits';

/** Limits the faults of one process, because the rounds would otherwise acknowledge nothing that could be lost. */
const FAULTS_PER_ROUND = { coordinator: 4, node: 2 };
/** A process that has not reached its failing commit after this many rounds is stuck. */
const MAX_ROUNDS = 20;

/** Each process receives its faults in order, and different processes receive theirs concurrently. */
export class StoreFaultInjector {
  isDone = false;
  private isOver = false;
  private readonly running: Promise<void>;

  /** @param onInjected called after a fault has taken effect */
  constructor(
    private readonly fixture: Fixture,
    faults: readonly StoreFault[],
    private readonly onInjected: (fault: StoreFault) => void,
  ) {
    const queues = [...fixture.subjects.keys()].map((name) => faults.filter((fault) => fault.name === name));
    this.running = Promise.all(queues.map((queue) => this.run(queue))).then(() => void (this.isDone = true));
  }

  /** Any kind of round writes to every database. */
  wanted(): Set<Need> {
    return new Set();
  }

  /** Stops injecting faults, and resolves once no lock is held. */
  async end(): Promise<void> {
    this.isOver = true;
    await this.running;
  }

  private async run(queue: readonly StoreFault[]): Promise<void> {
    try {
      for (const [index, fault] of queue.entries()) {
        const round = Math.floor(index / FAULTS_PER_ROUND[fault.name === 'coordinator' ? fault.name : 'node']);
        await this.waitUntil(
          () => this.fixture.rounds.size >= round && subject(this.fixture, fault.name).url !== undefined,
        );
        if (this.isOver) return;
        await this.inject(fault);
        if (!this.isOver) this.onInjected(fault);
      }
    } catch (error) {
      this.fixture.fail(formatStack(error));
    }
  }

  private async inject({ name, database, kind, afterMs, lockMs, afterCommits, table }: StoreFault): Promise<void> {
    const { fleet, rounds } = this.fixture;
    if (kind === 'lock') {
      await pause(afterMs);
      return holdLock(join(fleet.dataDir(name), database), lockMs);
    }
    const failure = failCommit(fleet, name, database, { code: kind, afterCommits, table });
    const lastRound = rounds.size + MAX_ROUNDS;
    await this.waitUntil(() => failure.hasHappened() || rounds.size > lastRound);
    failure.cancel();
    if (rounds.size > lastRound) throw new Error(`${name} has not written to ${database} for ${MAX_ROUNDS} rounds`);
  }

  /** Needs no timeout, because a round that hangs ends the test. */
  private async waitUntil(condition: () => boolean): Promise<void> {
    await pollUntil(() => this.isOver || condition(), Infinity);
  }
}

async function holdLock(path: string, durationMs: number): Promise<void> {
  const connection = openSqlite(path);
  try {
    await whenUnlocked(() => connection.exec('BEGIN IMMEDIATE'), Infinity);
    await pause(durationMs);
    connection.exec('ROLLBACK');
  } finally {
    connection.close();
  }
}
