/**
 * Detects a coordinator that may have been rolled back, because its latest round is below one that this node answered.
 * The node sends the announcement back, so that the coordinator never signs the same round number twice
 * (docs/design/protocol.md, "Numbers and backups"). A coordinator with a new key receives a decision instead.
 */
import { type Participation } from '@secagg/protocol/internal/core/router/state';
import { type Signed } from '@secagg/schema';
import { MINUTE_MS } from '@secagg/schema/internal/time-units';
import { type NumberGap } from '../conditions/number-conditions';
import { assertSecaggError, isTransient } from '../connection/coordinator-contact';
import { type Node } from '../node';
import { type RouterStore } from '../store/router/router-store';
import { getRouterState } from './router-state';

const REMIND_EVERY_MS = MINUTE_MS;

interface ReminderParts extends Pick<Node, 'client' | 'config' | 'contact' | 'log'> {
  readonly store: RouterStore;
}

export class RollbackReminder {
  /** Set if the coordinator has announced another round below the highest answered one, despite the reminders. */
  gap: NumberGap | undefined;
  /** The coordinator's latest round when this node first found it to be behind. */
  private firstLatest: number | undefined;
  private remindAtMs = 0;
  private lastLoggedRound = 0;

  /** @param undecided the keys of answered rounds for which the coordinator reports no outcome */
  constructor(
    private readonly router: ReminderParts,
    private readonly undecided: ReadonlySet<string>,
  ) {}

  /**
   * Sends a reminder if one is needed. Errors from the coordinator are logged, not thrown.
   * @param answered the result of {@link findHighestAnswered} from before the node requested `latest`
   * @param latest the latest round that the coordinator reports, or 0 if there is none
   * @param isUrgent sends the reminder even if the last one was recent
   */
  async remind(
    answered: Participation | undefined,
    latest: number,
    isUrgent: boolean,
    signal: AbortSignal,
  ): Promise<void> {
    const { log } = this.router;
    if (!answered || answered.round <= latest) {
      this.gap = undefined;
      this.firstLatest = undefined;
      return;
    }
    this.firstLatest = Math.min(this.firstLatest ?? latest, latest);
    this.gap = latest > this.firstLatest ? { kind: 'round', offered: latest, highest: answered.round } : undefined;
    // Use the monotonic clock, which changes to the system time do not affect.
    if (!isUrgent && performance.now() < this.remindAtMs) return;
    this.remindAtMs = performance.now() + REMIND_EVERY_MS;
    const { round, announcement } = answered;
    try {
      await this.send(announcement, signal);
    } catch (error) {
      assertSecaggError(error, signal);
      if (isTransient(error)) this.remindAtMs = 0;
      log.debug({ round, latest, code: error.code }, 'the coordinator did not accept the reminder of its announcement');
      return;
    }
    if (this.lastLoggedRound !== round)
      log.warn(
        { round, latest },
        'the coordinator seems to have forgotten a round that it announced; sent it a reminder',
      );
    this.lastLoggedRound = round;
  }

  private async send(announcement: Signed, signal: AbortSignal): Promise<void> {
    const { client, config, contact, store } = this.router;
    const call = { signal, attempts: 1 };
    try {
      await contact.track(client.remind(announcement, call), 'announcement');
    } catch (error) {
      assertSecaggError(error, signal);
      // The coordinator does not accept a signature by its previous key, which may have been stolen.
      const opened = error.code === 'bad_signature' ? store.decided.findLatestOpened(config.cluster) : undefined;
      if (!opened) throw error;
      await contact.track(client.proveProgress(opened.epoch_certificate, opened.decision, call), 'progress-proof');
    }
  }

  /** Ignores contributions that are not yet sent, because the time when one is ready reveals how much data it has. */
  findHighestAnswered(): Participation | undefined {
    const { cluster } = this.router.config;
    let highest: Participation | undefined;
    for (const [key, participation] of getRouterState(this.router.store).participations) {
      const { receipt, outcome, round } = participation;
      if (participation.cluster !== cluster || round <= (highest?.round ?? 0)) continue;
      if (receipt || outcome || this.undecided.has(key)) highest = participation;
    }
    return highest;
  }
}
