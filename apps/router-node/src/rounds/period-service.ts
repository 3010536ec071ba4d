/** Adds the limits of this node's store to its mark, and tells the store the policy's terms for periods. */
import { type RouterNodeStatus } from '@secagg/client';
import { checkMark, findMark } from '@secagg/protocol/internal';
import { type RoundConfig, roundConfigMessage } from '@secagg/schema';
import { type Node } from '../node';
import { type ObservationStore } from '../worker/observations/observation-service';
import { HOUR_MS } from '../store/retention-limits';
import { type Expiry, type PeriodTerms, type StoreAge } from '../store/observations/periods';
import { type RouterStore } from '../store/router/router-store';

/** A polled mark must remain acceptable for this long, although the retention limit advances with the clock. */
const MARK_LIFETIME_MS = 300_000;

export class PeriodService {
  private age: StoreAge | undefined;
  private storedTerms: string | undefined;

  constructor(
    private readonly node: Pick<Node, 'config' | 'now'>,
    private readonly journal: RouterStore['journal'],
    private readonly observations: Pick<ObservationStore, 'setPeriodTerms'>,
  ) {}

  /** Sends the terms of the latest policy to the store, if they have changed. */
  async sync(): Promise<void> {
    const { terms } = this;
    const text = JSON.stringify(terms ?? null);
    if (text === this.storedTerms) return;
    this.age = await this.observations.setPeriodTerms(terms);
    this.storedTerms = text;
  }

  /** Throws `policy` if the store cannot have all the data of the round's period. */
  check(config: RoundConfig, nowMs: number): void {
    if (config.start_ms === undefined) return;
    checkMark(config, this.findCreationTime(), 'its store was created later; it joins after its first full period');
    checkMark(config, nowMs - this.retentionMs, 'observationRetentionHours is shorter than the period');
  }

  /** Returns the mark to send with a poll, or undefined if the cluster has no periods. */
  findPolledMark(): number | undefined {
    if (!this.terms) return undefined;
    const { state } = this.journal;
    const nowMs = this.node.now();
    // A mark that changed as soon as a contribution was ready would reveal how long the preparation took.
    const closed = [...state.participations.values()].filter(
      ({ outcome, announcement }) =>
        outcome !== undefined || roundConfigMessage.decode(announcement.body).deadline_ms < nowMs,
    );
    return Math.ceil(
      Math.max(findMark(state, closed), this.findCreationTime(), nowMs - this.retentionMs + MARK_LIFETIME_MS),
    );
  }

  describe({ counts, lastAtMs }: Expiry): RouterNodeStatus['periods'] {
    const [terms, markMs] = [this.terms, this.findPolledMark()];
    if (!terms || markMs === undefined) return undefined;
    return {
      min_ms: terms.minMs,
      mark: new Date(markMs).toISOString(),
      is_retention_too_short: this.retentionMs <= terms.minMs + MARK_LIFETIME_MS,
      expired: counts,
      last_expired_at: lastAtMs === null ? null : new Date(lastAtMs).toISOString(),
    };
  }

  get terms(): PeriodTerms | undefined {
    if (!this.journal.hasBegun) return undefined;
    const policy = this.journal.state.view.policy.clusters.find(({ cluster }) => cluster === this.node.config.cluster);
    return (
      policy?.periods &&
      policy.layout && { minMs: policy.periods.min_ms, layout: policy.layout, tasks: policy.periods.tasks }
    );
  }

  private get retentionMs(): number {
    return this.node.config.observationRetentionHours * HOUR_MS;
  }

  /** Earlier releases recorded no creation time, but their store existed at the oldest round that the journal retains. */
  private findCreationTime(): number {
    if (!this.age) return this.node.now();
    const [oldest] = this.journal.state.participations.values();
    if (!this.age.isOlder || !oldest) return this.age.createdAtMs;
    return Math.min(this.age.createdAtMs, roundConfigMessage.decode(oldest.announcement.body).round_time_ms);
  }
}
