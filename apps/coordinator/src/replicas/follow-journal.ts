/** Follows the entries that other replicas append to the journal, through notifications and by polling. */
import { type BackgroundTasks } from '@secagg/host/tasks/background-tasks';
import { PostgresClient } from '@secagg/postgres';
import { type CoordinatorJournal } from '../journal/journal';
import { createUnavailableError } from '../store/store-failures';
import { TASKS } from '../tasks';
import { beginSession, clientOptions } from './connect';
import { JOURNAL_CHANNEL } from './postgres-log';
import { type SharedContributionStore } from './shared-contributions';

/** How often the journal is polled, in case a notification was lost. */
const POLL_MS = 1000;
/** Other replicas append in bursts, so wait this long and read the entries together. */
const FOLLOW_DELAY_MS = 10;
const RECONNECT_DELAY_MS = 500;

/** Follows the journal until the returned function is called. */
export function followJournal(
  journal: CoordinatorJournal,
  contributionStore: SharedContributionStore,
  url: string,
  tasks: BackgroundTasks,
): () => Promise<void> {
  const polling = tasks.every(TASKS.journalPoll, POLL_MS, () =>
    Promise.all([journal.fresh(), contributionStore.refreshCounts()]),
  );
  polling.start?.();
  let timer: NodeJS.Timeout | undefined;
  const readEntries = (): void => {
    timer = undefined;
    // The next poll retries, and reports a lasting failure.
    journal.fresh().catch(() => undefined);
  };
  const stopListening = listenForAppends(url, tasks, () => {
    timer ??= setTimeout(readEntries, FOLLOW_DELAY_MS);
  });
  return async () => {
    clearTimeout(timer);
    await Promise.all([polling.stop?.(), stopListening()]);
  };
}

/**
 * Calls `onAppended` whenever a replica appends to the journal, until the returned function is called. Notifications
 * are lost while the connection is down, so callers must also poll.
 */
export function listenForAppends(url: string, tasks: BackgroundTasks, onAppended: () => void): () => Promise<void> {
  let stopped = false;
  let client: PostgresClient | undefined;
  let timer: NodeJS.Timeout | undefined;

  const connect = async (): Promise<void> => {
    const next = new PostgresClient(clientOptions(url));
    client = next;
    const again = () => {
      if (client !== next || stopped) return;
      client = undefined;
      next.end().catch(() => undefined);
      timer = setTimeout(() => void connect(), RECONNECT_DELAY_MS);
    };
    next.on('error', again).on('end', again);
    next.on('notification', onAppended);
    try {
      await next.connect();
      await beginSession(next, url);
      await next.query(`LISTEN ${JOURNAL_CHANNEL}`);
      tasks.recordSuccess(TASKS.journalNotifications);
      onAppended();
    } catch (error) {
      tasks.recordFailure(TASKS.journalNotifications, createUnavailableError('cannot listen for entries', error));
      again();
    }
  };
  void connect();
  return async () => {
    stopped = true;
    clearTimeout(timer);
    await client?.end().catch(() => undefined);
  };
}
