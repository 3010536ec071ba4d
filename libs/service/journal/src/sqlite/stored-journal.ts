import { failpoint } from '@secagg/host/failpoint';
import { SecaggError } from '@secagg/schema';
import { decodeCanonical, encodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import { Journal, type Role } from '../journal';
import { type Database } from './database';

interface StoredJournalOptions {
  /** Distinguishes this journal from others in the process, in the names of crash points. */
  readonly name: string;
  /** The number of events that triggers a snapshot. Defaults to 512. */
  readonly eventsPerSnapshot?: number;
  /**
   * Called on a fatal error. Memory may then be ahead of the disk or partly updated, so the journal and its database
   * reject all further use.
   */
  readonly onFailure: (error: unknown) => void;
}

/**
 * A durable journal, stored as a snapshot in the `snapshot` table and the subsequent events in the `event` table. A
 * step's events and any related writes commit in one transaction.
 */
export class StoredJournal<State, Event extends { readonly type: string }> extends Journal<State, Event> {
  private sinceSnapshot: number;

  constructor(
    protected readonly database: Database,
    role: Role<State, Event>,
    private readonly options: StoredJournalOptions,
  ) {
    const snapshot = database.get('SELECT body FROM snapshot WHERE id = 1')?.[0];
    super(role, snapshot ? role.restore(decodeCanonical(snapshot as Uint8Array)) : undefined);
    const events = database.all('SELECT body FROM event ORDER BY id');
    super.append(events.map(([body]) => decodeCanonical(body as Uint8Array) as Event));
    this.sinceSnapshot = events.length;
  }

  /** @throws `unavailable` before the first event, and after a fatal error */
  override get state(): State {
    this.database.assertRunning();
    return super.state;
  }

  /**
   * Applies events and makes them durable before returning.
   * @throws `unavailable`, without changing anything, if another process has locked the database.
   */
  override append(events: readonly Event[], also?: () => void): void {
    if (events.length === 0 && also === undefined) return;
    const { eventsPerSnapshot = 512, onFailure } = this.options;
    let isApplied = false;
    try {
      this.transaction(events, () => {
        isApplied = true;
        super.append(events);
        this.at('before-durable', events);
        for (const event of events)
          this.database.insert('event', {
            type: event.type,
            body: encodeCanonical(this.role.record?.(event) ?? event),
          });
        also?.();
      });
      this.sinceSnapshot += events.length;
      if (this.sinceSnapshot >= eventsPerSnapshot) this.compactUnlessLocked();
    } catch (error) {
      if (isApplied || !(error instanceof SecaggError)) {
        this.database.halt();
        onFailure(error);
      }
      throw error;
    }
  }

  /**
   * Waits until the database is unlocked, so that a step can be written.
   * @throws `unavailable` if the wait times out.
   */
  fresh(): Promise<void> {
    return this.database.unlocked();
  }

  /** Replaces all stored events with a snapshot. */
  compact(): void {
    const body = encodeCanonical(this.role.snapshot(this.state));
    const what = [{ type: 'snapshot' }];
    this.at('before-durable', what);
    this.transaction(what, () => {
      this.database.insert('snapshot', { id: 1, body }, 'ON CONFLICT (id) DO UPDATE SET body = excluded.body');
      this.database.run('DELETE FROM event');
    });
    this.sinceSnapshot = 0;
  }

  /** Takes a snapshot, or defers it if the database is locked. The step itself is already durable. */
  private compactUnlessLocked(): void {
    try {
      this.compact();
    } catch (error) {
      if (!(error instanceof SecaggError && error.code === 'unavailable')) throw error;
    }
  }

  private transaction(what: readonly { readonly type: string }[], work: () => void): void {
    this.database.transaction(() => {
      work();
      this.at('in-durable', what);
    });
    this.at('after-durable', what);
  }

  private at(moment: string, what: readonly { readonly type: string }[]): void {
    for (const { type } of what) {
      failpoint(`${moment}:${type}`);
      failpoint(`${moment}:${this.options.name}/${type}`);
    }
  }
}
