/** Caches each cluster's regression report, and recomputes it only if the stored rounds have changed. */
import { type PublishedSignal } from '@secagg/coordinator-api/published-signal';
import { type FleetRegressions } from '@secagg/coordinator-api/regressions';
import { failureFields } from '@secagg/host/logs';
import { type Part } from '@secagg/host/parts';
import { roundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { RegressionFollower } from '@secagg/regressions/follower';
import { addMemberChanges } from '@secagg/regressions/member-changes';
import { type RoundSummary } from '@secagg/regressions/summary';
import { SecaggError } from '@secagg/schema';
import { type StoredRound } from '@secagg/schema/internal/layout/pool-rounds';
import { type Logger } from 'pino';
import { type RuntimeState } from '../state/runtime-state';
import { isUnavailable } from '../store/store-failures';
import { NO_SUMMARY } from '../store/summary-store';
import { TASKS } from '../tasks';
import { readMemberChanges } from './member-changes';
import { recoverSummary, recoverSums, runSteps, type StoredSummary } from './round-summaries';

type LoadedSummary = StoredSummary | 'unavailable' | 'unusable';

interface CachedReport {
  readonly follower: RegressionFollower;
  readonly summaries: ReadonlyMap<number, LoadedSummary>;
  readonly report: FleetRegressions;
}

export class RegressionReports implements Part {
  private readonly cached = new Map<string, CachedReport>();
  /** Each cluster's latest update. Requests share an update until it starts, so that they never get an older result. */
  private readonly updates = new Map<string, { hasStarted: boolean; readonly result: Promise<FleetRegressions> }>();
  /** The sums of each cluster's served round, if its summary lacks them. */
  private readonly recovered = new Map<string, { round: number; readonly sums: Promise<StoredRound | undefined> }>();
  private readonly recovering = new Set<string>();
  private readonly stopping = new AbortController();

  constructor(
    private readonly runtime: Pick<RuntimeState, 'journal' | 'store' | 'tasks'>,
    private readonly log: Pick<Logger, 'warn'>,
  ) {}

  start(): void {
    this.refresh();
  }

  async stop(): Promise<void> {
    this.stopping.abort(new SecaggError('unavailable', 'the service is shutting down'));
    await Promise.allSettled([...this.updates.values()].map(({ result }) => result));
  }

  /** Updates reports in the background. */
  refresh(clusters: readonly string[] = this.listClusters()): void {
    for (const cluster of clusters)
      void this.runtime.tasks.runUntilDone(TASKS.regressionReport, () => this.get(cluster), cluster);
  }

  /** Returns the report, including rounds that other replicas have published. */
  get(cluster: string): Promise<FleetRegressions> {
    const previous = this.updates.get(cluster);
    if (previous?.hasStarted === false) return previous.result;
    const run = (): Promise<FleetRegressions> => {
      update.hasStarted = true;
      return this.update(cluster).finally(() => this.recovering.delete(cluster));
    };
    const update = { hasStarted: false, result: Promise.resolve(previous?.result).then(run, run) };
    this.updates.set(cluster, update);
    return update.result;
  }

  /** Returns up to `count` of the retained rounds with their sums, latest first. */
  async listLatestRounds(cluster: string, count: number): Promise<StoredRound[]> {
    await this.get(cluster);
    const latest = [...(this.cached.get(cluster)?.summaries ?? [])].slice(-count).reverse();
    return latest.map(([round, summary]) => (typeof summary === 'string' ? undefined : summary.poolable) ?? { round });
  }

  /** Returns a round with its sums if they are stored, without waiting for the report. */
  async findRound(cluster: string, round: number): Promise<StoredRound | undefined> {
    const cached = this.cached.get(cluster)?.summaries.get(round);
    if (typeof cached === 'object' && !cached.unused) return cached.poolable;
    const text = await this.runtime.store.summaries.read(roundKey(cluster, round));
    return text === undefined || text === NO_SUMMARY ? undefined : (JSON.parse(text) as StoredSummary).poolable;
  }

  /**
   * Returns the round of a cluster's latest result. Only its sums have the histograms and the counts of clipped values,
   * so they are recomputed from the transcript if an earlier release did not store them.
   */
  async findServedRound(
    cluster: string,
    { signal, details, robust }: PublishedSignal,
  ): Promise<StoredRound | undefined> {
    const round = signal.aggregation_round;
    const stored = await this.findRound(cluster, round);
    if (stored || robust) return stored;
    const countsClipping = this.countsClipping(cluster);
    if (!Object.values(details).some((pair) => countsClipping || pair.highest_knots)) return undefined;
    const known = this.recovered.get(cluster);
    if (known?.round === round) return known.sums;
    const sums = recoverSums(this.runtime, roundKey(cluster, round), this.stopping.signal);
    this.recovered.set(cluster, { round, sums });
    sums.catch(() => this.recovered.delete(cluster));
    return sums;
  }

  /** Whether the first report after an upgrade is waiting for transcripts to be read, which can take minutes. */
  isRecovering(cluster: string): boolean {
    return this.recovering.has(cluster) && !this.cached.has(cluster);
  }

  /** Returns the cached regressions, without waiting for the database. */
  listActive(): Map<string, FleetRegressions['regressions']> {
    return new Map(this.listClusters().map((cluster) => [cluster, this.cached.get(cluster)?.report.regressions ?? []]));
  }

  /** Returns the usual time between the cached rounds, or 0 if there are too few. */
  getIntervalMs(cluster: string): number {
    return findUsualInterval(listUsable(this.cached.get(cluster)?.summaries ?? new Map()).map(({ timeMs }) => timeMs));
  }

  private countsClipping(cluster: string): boolean {
    const { clusters } = this.runtime.journal.state.view.policy;
    return clusters.some((entry) => entry.cluster === cluster && entry.layout?.pairs?.counts_clipping);
  }

  private listClusters(): string[] {
    return this.runtime.journal.state.view.policy.clusters.map(({ cluster }) => cluster);
  }

  private async update(cluster: string): Promise<FleetRegressions> {
    const { signal } = this.stopping;
    signal.throwIfAborted();
    const store = this.runtime.store.summaries;
    const before = this.cached.get(cluster);
    const rounds = await store.listRounds(cluster);
    const added = rounds.filter((round) => !before?.summaries.has(round));
    if (before?.summaries.size === rounds.length && added.length === 0) return before.report;
    const summaries = new Map<number, LoadedSummary>();
    for (const round of rounds) summaries.set(round, before?.summaries.get(round) ?? (await this.load(cluster, round)));
    // If other replicas have published several rounds, this replica's state can be older than the retained rounds.
    const follower =
      before && added.length <= 1 ? before.follower : new RegressionFollower(await store.readCheckpoint(cluster));
    const updated = await runSteps(follower.update(listUsable(summaries)), signal);
    const unavailable = rounds.filter((round) => summaries.get(round) === 'unavailable');
    const report = { ...updated.report, unavailable_rounds: unavailable };
    if (report.regressions.length > 0) {
      const changes = await readMemberChanges(this.runtime.store, cluster, rounds, signal);
      report.regressions = addMemberChanges(report.regressions, changes);
    }
    this.cached.set(cluster, { follower, summaries, report });
    const { checkpoint } = updated;
    if (checkpoint) {
      // The task retries a failed write, so that readers still receive the report.
      const write = () => store.writeCheckpoint(cluster, checkpoint);
      await this.runtime.tasks.runUntilDone(TASKS.regressionReport, write, `checkpoint of ${cluster}`);
    }
    return report;
  }

  private async load(cluster: string, round: number): Promise<LoadedSummary> {
    const store = this.runtime.store.summaries;
    const key = roundKey(cluster, round);
    let text = await store.read(key);
    if (text === undefined) {
      this.recovering.add(cluster);
      text = await recoverSummary(this.runtime, key, this.stopping.signal).catch((error: unknown) => {
        if (!(error instanceof SecaggError) || isUnavailable(error)) throw error;
        this.log.warn({ cluster, round, ...failureFields(error) }, 'the stored transcript is invalid');
        return undefined;
      });
      if (text === undefined) return 'unavailable';
      await store.write(key, text);
    }
    if (text === NO_SUMMARY) return 'unusable';
    const summary = JSON.parse(text) as StoredSummary;
    // The sums of a catalogue that is too large to test would take too much memory, so readers load them as needed.
    return summary.unused ? { ...summary, poolable: undefined } : summary;
  }
}

/** Returns the median of at least three intervals, so that a pause does not count as the schedule. */
export function findUsualInterval(timesMs: readonly number[]): number {
  const sorted = [...timesMs].sort((a, b) => a - b);
  const intervals = sorted.slice(1).map((timeMs, i) => timeMs - sorted[i]);
  return intervals.length < 3 ? 0 : intervals.sort((a, b) => a - b)[(intervals.length - 1) >> 1];
}

const listUsable = (summaries: CachedReport['summaries']): RoundSummary[] =>
  [...summaries.values()].filter((summary) => typeof summary !== 'string');
