/** Builds the operator's view of a cluster: its list of rounds, and the result being served. */
import { type ListedRound } from '@secagg/coordinator-api/coordinator/replies';
import {
  countPublished,
  type PublishedSignal,
  signalSummary,
  withheldKeys,
} from '@secagg/coordinator-api/published-signal';
import { type CoordinatorMetrics } from '@secagg/metrics';
import { type CoordinatorState, type RoundState } from '@secagg/protocol/internal/core/coordinator/state';
import { roundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { isFinalPhase } from '@secagg/schema/internal/final-phase';
import { decisionMessage, voteBodyMessage } from '@secagg/schema/internal/messages/round';
import { LRUCache } from 'lru-cache';
import { type RuntimeState } from '../state/runtime-state';
import { type AttendanceHistory } from '../store/attendance-store';
import { type FinishedRound, type RoundStore } from '../store/round-store';
import { getRoundStatus } from '../state/live-rounds';
import { findAbsences } from '../fleet/round-attendance';
import { roundAdvice } from './round-advice';

type Result = ListedRound['result'];

/** The number of cached result summaries. A signal never changes and may be large, so each is read only once. */
const MAX_CACHED_RESULTS = 2000;

/** Lists rounds, reading those in progress from memory and finished ones from the store. */
export class RoundLister {
  private readonly results = new LRUCache<string, NonNullable<Result>>({ max: MAX_CACHED_RESULTS });

  constructor(private readonly runtime: Pick<RuntimeState, 'journal' | 'contributionStore' | 'store'>) {}

  /** Returns up to `limit` rounds numbered below `before`, latest first. */
  async list(cluster: string, before: number, limit: number): Promise<ListedRound[]> {
    const { journal, store } = this.runtime;
    const running = await this.running(journal.state, cluster, before);
    const finished = await store.finishedRounds(cluster, before, limit);
    const records = finished.filter(({ round }) => !running.some((live) => live.round === round));
    const rounds = [...running, ...(await this.listRecords(records))];
    return rounds.sort((a, b) => b.round - a.round).slice(0, limit);
  }

  readAttendance(cluster: string): Promise<AttendanceHistory> {
    return this.runtime.store.attendance(cluster);
  }

  private async running({ rounds }: CoordinatorState, cluster: string, before: number): Promise<ListedRound[]> {
    const found = [...rounds.values()].filter(
      ({ phase, verified: { config } }) => config.cluster === cluster && config.round < before && !isFinalPhase(phase),
    );
    return Promise.all(found.map((live) => this.describeLive(live)));
  }

  async describeLive(live: RoundState): Promise<ListedRound> {
    const { round, phase, contributions } = await getRoundStatus(this.runtime.contributionStore, live);
    return { round, phase, finished_at: null, contributions, has_progress: true, advice: null, result: null };
  }

  /** The records must belong to one cluster. */
  async listRecords(records: readonly FinishedRound[]): Promise<ListedRound[]> {
    const listed: ListedRound[] = [];
    const aborted = records.find(({ phase }) => phase === 'aborted');
    const attendance = aborted && (await this.readAttendance(aborted.cluster));
    // Read sequentially, because signals may be large.
    for (const record of records) {
      const { round, phase, contributions, finishedAtMs } = record;
      const absences = attendance && findAbsences(attendance, round);
      const result = phase === 'published' ? await this.getResult(record) : null;
      listed.push({
        round,
        phase,
        finished_at: new Date(finishedAtMs).toISOString(),
        contributions,
        has_progress: this.runtime.journal.state.rounds.has(record.key),
        advice: roundAdvice({ phase, result, absences }, getAbortReason(record)),
        result,
      });
    }
    return listed;
  }

  private async getResult({ key }: FinishedRound): Promise<Result> {
    const known = this.results.peek(key);
    if (known !== undefined) return known;
    const result = await summariseSignal(this.runtime.store, key);
    if (result) this.results.set(key, result);
    return result;
  }
}

async function summariseSignal(store: Pick<RoundStore, 'signal'>, key: string): Promise<Result> {
  const signal = await store.signal(key);
  if (signal === undefined) return null;
  const published = JSON.parse(signal) as PublishedSignal;
  const { participant_count: count } = published.signal;
  const closed = published.withheld.filter(({ reason }) => reason === 'few_routers').length;
  return {
    participants: published.participants?.length ?? count,
    left_out: published.left_out?.length ?? 0,
    epsilon: published.privacy.epsilon,
    rho: published.privacy.rho,
    ...(published.privacy.sampling && { sampling: published.privacy.sampling }),
    keys: countPublished(published),
    withheld: withheldKeys(published),
    ...(closed > 0 && { closed }),
    implausible: published.implausible !== undefined,
  };
}

function getAbortReason({ phase, decision }: FinishedRound): string | null {
  if (phase !== 'aborted' || !decision) return null;
  const body = voteBodyMessage.decode(decisionMessage.decode(decision).body);
  return body.kind === 'abort' ? body.reason : null;
}

/** Tracks the result served for each cluster, including results published by another replica or before startup. */
export class ServedSignals {
  /** The served record for each cluster, with the latest round that has been checked. */
  private readonly served = new Map<string, { readonly checkedRound: number; readonly record?: FinishedRound }>();

  constructor(
    private readonly runtime: Pick<RuntimeState, 'journal' | 'store'>,
    private readonly metrics: Pick<CoordinatorMetrics, 'lastRound' | 'signalServed'>,
  ) {}

  /** Returns the round whose result is being served, which may not be the latest round. */
  async get(cluster: string): Promise<FinishedRound | undefined> {
    await this.refresh();
    return this.served.get(cluster)?.record;
  }

  /** Loads new results. If the read fails or a round is still being written, the next call picks it up. */
  async refresh(): Promise<void> {
    const { journal, store } = this.runtime;
    for (const [cluster, latestRound] of journal.state.latestRound) {
      const before = this.served.get(cluster);
      if (before?.checkedRound === latestRound) continue;
      const latestRecord = await store.finishedRound(roundKey(cluster, latestRound));
      // While a round is in progress, continue to serve the previous result.
      if (!latestRecord && before) continue;

      // The latest signal belongs to an earlier round if the latest round has not published one.
      const text = await store.latestSignal(cluster);
      const published = text === undefined ? undefined : (JSON.parse(text) as PublishedSignal);
      const signalRound = published?.signal.aggregation_round ?? latestRound;
      const record =
        signalRound === latestRound ? latestRecord : await store.finishedRound(roundKey(cluster, signalRound));

      // An unfinished round must be checked again on the next call.
      const checkedRound = latestRecord ? latestRound : 0;
      const isNew = published && record?.phase === 'published' && record.finishedAtMs !== before?.record?.finishedAtMs;
      this.served.set(cluster, { checkedRound, record: isNew ? record : before?.record });
      if (!isNew) continue;
      this.metrics.lastRound(cluster, record.finishedAtMs);
      this.metrics.signalServed(cluster, signalSummary(published, record.finishedAtMs));
    }
  }
}
