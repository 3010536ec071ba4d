/** The state and services shared by the coordinator's routes and background tasks. */
import { type BackgroundTasks } from '@secagg/host/tasks/background-tasks';
import { type Changes, poll } from '@secagg/http/changes';
import { type CoordinatorContext, type CoordinatorEvent } from '@secagg/protocol/internal/core/coordinator/state';
import { type RoundPhase } from '@secagg/schema';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { type CoordinatorJournal } from '../journal/journal';
import { type ContributionStore } from './contributions';
import { type RoundStore } from '../store/round-store';

export interface RuntimeState {
  readonly journal: CoordinatorJournal;
  readonly contributionStore: ContributionStore;
  readonly context: CoordinatorContext;
  readonly store: RoundStore;
  readonly tasks: BackgroundTasks;
  /** Notifies long polls of state changes (see {@link pollState}). */
  readonly changes: Changes;
  /** Returns the current time in milliseconds since the Unix epoch. */
  readonly now: () => number;
}

/**
 * Wakes only the long polls that an event can affect. Thousands of nodes may be waiting for a cluster's next round or
 * for a round's next phase, and few committee events change the phase. Contributions wake no polls, because no request
 * waits for them and a busy round receives hundreds per second.
 */
export function wakeOnEvents(changes: Changes, journal: Pick<CoordinatorJournal, 'onEvent' | 'state'>): void {
  const phases = new Map<string, RoundPhase>();
  const getSubject = (event: CoordinatorEvent): string | undefined => {
    if (event.type === 'round-announced') return roundConfigMessage.decode(event.announcement.body).cluster;
    if (!('key' in event)) return undefined;
    const { key } = event;
    const phase = journal.state.rounds.get(key)?.phase;
    if (event.type !== 'outcome-attested' && phase !== undefined && phase === phases.get(key)) return undefined;
    if (phase === undefined) phases.delete(key);
    else phases.set(key, phase);
    return key;
  };
  journal.onEvent((event) => {
    if (event.type !== 'contribution-accepted') changes.notify(getSubject(event) ?? event.type);
  });
}

/**
 * Long-polls the coordinator's state and returns a result only once that state is durable. If the state is rolled back,
 * for example after a failed write, it checks again. Throws `unavailable` if that is not possible.
 * @param subject The cluster or round key to wait for. If omitted, every event triggers a check.
 */
export async function pollState<T>(
  { journal, changes }: Pick<RuntimeState, 'journal' | 'changes'>,
  waitMs: number,
  signal: AbortSignal,
  check: () => T | undefined,
  subject?: string,
): Promise<T | undefined> {
  for (const until = performance.now() + waitMs; ;) {
    let settled = journal.reading();
    const checkNow = (): T | undefined => {
      settled = journal.reading();
      return check();
    };
    const found = await poll(changes, until - performance.now(), signal, checkNow, subject);
    if (found === undefined) return undefined;
    try {
      await settled();
      return found;
    } catch (error) {
      if (signal.aborted || performance.now() >= until) throw error;
      await journal.fresh();
    }
  }
}
