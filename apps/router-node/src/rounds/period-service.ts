/** Adds the limits of this node's store to its mark, and tells the store the policy's periods and pairs. */
import { type RouterNodeStatus } from '@secagg/client';
import { ensure } from '@secagg/protocol/internal/core/checks/check';
import { findPeriodEnd } from '@secagg/protocol/internal/core/router/elapsed-period';
import { checkMark, findMark } from '@secagg/protocol/internal/core/router/mark';
import { type Participation } from '@secagg/protocol/internal/core/router/state';
import { type ClusterPolicy, type RoundConfig } from '@secagg/schema';
import { type SignedPairs } from '@secagg/schema/internal/layout/signed-pairs';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { MINUTE_MS } from '@secagg/schema/internal/time-units';
import { type Node } from '../node';
import { type ObservationStore } from '../worker/observation-store';
import { HOUR_MS } from '../store/retention-limits';
import { continuesPeriod, type Expiry, type PeriodTerms, type StoreAge } from '../store/observations/claims/periods';
import { type RouterStore } from '../store/router/router-store';

/** A polled mark must remain acceptable for this long, although the retention limit advances with the clock. */
const MARK_LIFETIME_MS = 5 * MINUTE_MS;
/**
 * The most rounds that a node prepares within the length of one period. Each claim loses the trial reports, scores and
 * verdicts that are in progress, and an abort costs no budget, so unlimited aborts could suppress all of them.
 */
const MAX_ATTEMPTS = 20;

export class PeriodService {
  private age: StoreAge | undefined;
  private storedTerms: string | undefined;
  private latestTerms: PeriodTerms | undefined;
  private tasksChangedAtMs: number | undefined;
  private attemptTimesMs: number[] = [];

  constructor(
    private readonly node: Pick<Node, 'config' | 'now'>,
    private readonly journal: RouterStore['journal'],
    private readonly observations: Pick<ObservationStore, 'setPeriodTerms' | 'setSignedPairs'>,
  ) {}

  /** Sends the terms of the latest policy to the store, if they have changed. */
  async sync(): Promise<void> {
    const { terms, pairs } = this;
    const text = JSON.stringify({ terms, pairs, isKnown: this.journal.hasBegun });
    if (text === this.storedTerms) return;
    const tasksSinceMs = this.trackTaskChange() ?? this.node.now();
    // A node that has lost its journal must not switch its store's quotas off until it has the policy again.
    if (this.journal.hasBegun) await this.observations.setSignedPairs(pairs);
    this.age = await this.observations.setPeriodTerms(terms && { ...terms, tasksSinceMs });
    this.storedTerms = text;
  }

  /** Throws `policy` if the store cannot have all the data of the round's period. */
  check(config: RoundConfig, nowMs: number): void {
    if (config.start_ms === undefined) return;
    this.trackTaskChange();
    checkMark(config, this.findCreationTime(), 'its store was created later; it joins after its first full period');
    checkMark(config, nowMs - this.retentionMs, 'observationRetentionHours is shorter than the period');
    const cause = 'it received the signed tasks or a switch of quotas later; it joins after its next full period';
    checkMark(config, this.findTaskMark(), cause);
  }

  /** Counts a round that the node is about to prepare. Throws `policy` if it has prepared too many recently. */
  admitAttempt({ round, start_ms: startMs }: RoundConfig, nowMs: number): void {
    const { terms } = this;
    if (!terms || startMs === undefined) return;
    const recent = this.attemptTimesMs.filter((atMs) => Math.abs(nowMs - atMs) < terms.minMs);
    const problem =
      `the node has reached its limit of ${MAX_ATTEMPTS} rounds in ${terms.minMs / 1000} s; ` +
      "ask the fleet's operator why rounds abort";
    ensure('period.attempts', recent.length < MAX_ATTEMPTS, 'policy', problem, { round });
    this.attemptTimesMs = [...recent, nowMs];
  }

  /** Returns the mark to send with a poll, or undefined if the cluster has no periods. */
  findPolledMark(): number | undefined {
    this.trackTaskChange();
    return this.readMark();
  }

  /**
   * Returns how long this node's clock must still run before the node accepts a period that starts at its polled mark.
   * The result is negative once that time has passed.
   */
  findPolledWait(markMs: number): number {
    const nowMs = this.node.now();
    const endMs = findPeriodEnd(this.journal.state, this.terms?.minMs ?? 0, markMs, this.listClosedRounds(nowMs));
    return Math.ceil(endMs - nowMs);
  }

  /** A poll that changed as soon as a contribution was ready would reveal how long the preparation took. */
  private listClosedRounds(nowMs: number): Participation[] {
    return [...this.journal.state.participations.values()].filter(
      ({ outcome, announcement }) =>
        outcome !== undefined || roundConfigMessage.decode(announcement.body).deadline_ms < nowMs,
    );
  }

  /** Changes no state, so that a later poll cannot reveal when a local client requested the status. */
  private readMark(): number | undefined {
    if (!this.terms) return undefined;
    const nowMs = this.node.now();
    return Math.ceil(
      Math.max(
        findMark(this.journal.state, this.listClosedRounds(nowMs)),
        this.findCreationTime(),
        this.findTaskMark(),
        nowMs - this.retentionMs + MARK_LIFETIME_MS,
      ),
    );
  }

  describe({ counts, lastAtMs }: Expiry): RouterNodeStatus['periods'] {
    const terms = this.terms;
    const markMs = this.readMark();
    if (!terms || markMs === undefined) return undefined;
    return {
      min_ms: terms.minMs,
      mark: new Date(markMs).toISOString(),
      is_retention_too_short: this.retentionMs <= terms.minMs + MARK_LIFETIME_MS,
      expired: counts,
      last_expired_at: lastAtMs === null ? null : new Date(lastAtMs).toISOString(),
    };
  }

  /** Earlier releases recorded no creation time, but their store existed at the oldest round that the journal retains. */
  findCreationTime(): number {
    if (!this.age) return this.node.now();
    const [oldest] = this.journal.state.participations.values();
    if (!this.age.isOlder || !oldest) return this.age.createdAtMs;
    return Math.min(this.age.createdAtMs, roundConfigMessage.decode(oldest.announcement.body).round_time_ms);
  }

  get terms(): PeriodTerms | undefined {
    const { periods, layout } = this.policy ?? {};
    return periods && layout && { minMs: periods.min_ms, layout, tasks: periods.tasks ?? layout.pairs?.tasks };
  }

  get pairs(): SignedPairs | undefined {
    return this.policy?.layout?.pairs;
  }

  private get policy(): ClusterPolicy | undefined {
    if (!this.journal.hasBegun) return undefined;
    return this.journal.state.view.policy.clusters.find(({ cluster }) => cluster === this.node.config.cluster);
  }

  private get retentionMs(): number {
    return this.node.config.observationRetentionHours * HOUR_MS;
  }

  /** The coordinator decides when each node receives a policy, so a period must not span a change of its terms. */
  private findTaskMark(): number {
    return this.tasksChangedAtMs ?? this.age?.tasksSinceMs ?? 0;
  }

  /** Returns when the period last restarted since startup. The store's speed must not affect a time that polls reveal. */
  private trackTaskChange(): number | undefined {
    const { terms, latestTerms } = this;
    if (terms && latestTerms && !continuesPeriod(latestTerms, terms)) this.tasksChangedAtMs = this.node.now();
    // A time from a clock that was ahead would exclude the node from rounds until that time.
    this.tasksChangedAtMs &&= Math.min(this.tasksChangedAtMs, this.node.now());
    this.latestTerms = terms;
    return this.tasksChangedAtMs;
  }
}
