/** Builds the operator's view of a cluster: its list of rounds, a round's progress, and the result being served. */
import {
  countPublished,
  type ListedRound,
  type PublishedSignal,
  type RoundProgress,
  type RoundStep,
  signalSummary,
  withheldKeys,
} from '@secagg/client';
import { type CoordinatorMetrics } from '@secagg/metrics';
import { type CoordinatorState, roundKey, type RoundState } from '@secagg/protocol';
import { decisionMessage, type MemberIndex, type PartyId, voteBodyMessage } from '@secagg/schema';
import { type RuntimeState } from '../runtime-state';
import { type FinishedRound, type RoundStore } from '../store/round-store';
import { isFinal, getRoundStatus, waitOfPhase } from './live-rounds';
import { roundAdvice } from './round-advice';

type Result = ListedRound['result'];

/** The number of cached result summaries. A signal never changes and may be large, so each is read only once. */
const MAX_CACHED_RESULTS = 2000;

/** Lists rounds, reading those in progress from memory and finished ones from the store. */
export class RoundLister {
  private readonly results = new Map<string, Result>();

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

  private async running({ rounds }: CoordinatorState, cluster: string, before: number): Promise<ListedRound[]> {
    const found = [...rounds.values()].filter(
      ({ phase, verified: { config } }) => config.cluster === cluster && config.round < before && !isFinal(phase),
    );
    return Promise.all(
      found.map(async (live) => {
        const { round, phase, contributions } = await getRoundStatus(this.runtime.contributionStore, live);
        return { round, phase, finished_at: null, contributions, has_progress: true, advice: null, result: null };
      }),
    );
  }

  async listRecords(records: readonly FinishedRound[]): Promise<ListedRound[]> {
    const listed: ListedRound[] = [];
    // Read sequentially, because signals may be large.
    for (const record of records) {
      const { round, phase, contributions, finishedAtMs } = record;
      const result = phase === 'published' ? await this.getResult(record) : null;
      listed.push({
        round,
        phase,
        finished_at: new Date(finishedAtMs).toISOString(),
        contributions,
        has_progress: this.runtime.journal.state.rounds.has(record.key),
        advice: roundAdvice({ phase, result }, getAbortReason(record)),
        result,
      });
    }
    return listed;
  }

  private async getResult({ key }: FinishedRound): Promise<Result> {
    const known = this.results.get(key);
    if (known !== undefined) return known;
    const result = await summariseSignal(this.runtime.store, key);
    this.results.set(key, result);
    if (this.results.size > MAX_CACHED_RESULTS) this.results.delete(this.results.keys().next().value as string);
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
  private readonly shown = new Map<string, { readonly newest: number; readonly record?: FinishedRound }>();

  constructor(
    private readonly runtime: Pick<RuntimeState, 'journal' | 'store'>,
    private readonly metrics: Pick<CoordinatorMetrics, 'lastRound' | 'signalServed'>,
  ) {}

  /** Returns the round whose result is being served, which may not be the latest round. */
  async get(cluster: string): Promise<FinishedRound | undefined> {
    await this.refresh();
    return this.shown.get(cluster)?.record;
  }

  /** Loads new results. If the read fails or a round is still being written, the next call picks it up. */
  async refresh(): Promise<void> {
    const { journal, store } = this.runtime;
    for (const [cluster, newest] of journal.state.latestRound) {
      const before = this.shown.get(cluster);
      if (before?.newest === newest) continue;
      const ended = await store.finishedRound(roundKey(cluster, newest));
      // While a round is in progress, continue to serve the previous result.
      if (!ended && before) continue;
      const text = await store.latestSignal(cluster);
      const published = text === undefined ? undefined : (JSON.parse(text) as PublishedSignal);
      const round = published?.signal.aggregation_round ?? newest;
      const record = round === newest ? ended : await store.finishedRound(roundKey(cluster, round));
      const isNew = published && record?.phase === 'published' && record.finishedAtMs !== before?.record?.finishedAtMs;
      this.shown.set(cluster, { newest: ended ? newest : 0, record: isNew ? record : before?.record });
      if (!isNew) continue;
      this.metrics.lastRound(cluster, record.finishedAtMs);
      this.metrics.signalServed(cluster, signalSummary(published, record.finishedAtMs));
    }
  }
}

/** The maximum number of parties listed per step. In a large fleet, a sample is enough to see who is missing. */
const MAX_LISTED_PARTIES = 100;

type Party = RoundStep['parties'][number];
type Step = RoundStep['step'];

const order: readonly Step[] = ['contributions', 'reports', 'votes', 'answers', 'audits'];

/**
 * Reports a round's progress, and the parties that it is waiting for.
 * @param contributions The number of contributions, including those stored outside the state.
 * @param routers The routers that are eligible for the round.
 */
export function describeProgress(
  round: RoundState,
  contributions: number,
  routers: readonly PartyId[],
  nowMs: number,
): RoundProgress {
  const { accepted, reports, votes, answers, outcomes, closedAtMs, decidedAtMs, verified } = round;
  const { config, epoch } = verified;
  /** @param listParties Returns the parties involved in the step, given its state. */
  const step = (
    name: Step,
    [count, needed]: readonly [number, number],
    [startedMs, endedMs]: readonly (number | undefined)[],
    listParties: (state: RoundStep['state']) => Party[],
  ): RoundStep => {
    const state = getStepState(name, round);
    const parties = listParties(state).sort((a, b) => rank[a.state] - rank[b.state] || (a.party < b.party ? -1 : 1));
    return {
      step: name,
      state,
      count,
      needed,
      started_at: iso(state === 'pending' || state === 'skipped' ? undefined : startedMs),
      ended_at: iso(endedMs),
      parties: parties.slice(0, MAX_LISTED_PARTIES),
      more: Math.max(0, parties.length - MAX_LISTED_PARTIES),
    };
  };
  const lastAnswerMs = Math.max(0, ...[...answers.values()].map(({ atMs }) => atMs));
  const isOpened = getStepState('answers', round) === 'done';
  return {
    cluster: config.cluster,
    round: config.round,
    phase: round.phase,
    epoch: epoch.body.epoch,
    now: new Date(nowMs).toISOString(),
    announced_at: new Date(config.round_time_ms).toISOString(),
    deadline: new Date(config.deadline_ms).toISOString(),
    reason: round.phase === 'published' ? null : (round.abortReason ?? null),
    steps: [
      step(
        'contributions',
        [contributions, config.min_participants_per_group * config.groups],
        [config.round_time_ms, closedAtMs],
        (state) =>
          [...new Set([...accepted.keys(), ...routers])].map((party) => ({
            party,
            state: accepted.has(party) ? 'done' : state === 'running' ? 'waiting' : 'missing',
          })),
      ),
      step('reports', [reports.size, Math.max(epoch.usableThreshold, epoch.quorum)], [closedAtMs], (state) =>
        members(round, state, reports),
      ),
      step('votes', [votes.size, epoch.quorum], [undefined, decidedAtMs], (state) =>
        omitUnneeded(state, members(round, state, votes)),
      ),
      step('answers', [answers.size, epoch.threshold], [decidedAtMs, isOpened ? lastAnswerMs : undefined], (state) =>
        omitUnneeded(state, members(round, state, answers)),
      ),
      step('audits', [outcomes.size, epoch.threshold], [], (state) =>
        omitUnneeded(state, members(round, state, outcomes)),
      ),
    ],
  };
}

/** Sorts the parties that need attention first. */
const rank: Record<Party['state'], number> = { wrong: 0, missing: 1, waiting: 2, done: 3 };

function getStepState(step: Step, round: RoundState): RoundStep['state'] {
  const { phase, abortReason, decision, proposal } = round;
  if (step === 'audits') {
    if (phase !== 'published') return isFinal(phase) ? 'skipped' : 'pending';
    // Members recompute the published result and sign an attestation.
    return round.outcomes.size >= round.verified.epoch.threshold ? 'done' : 'running';
  }
  const current = waitOfPhase[phase];
  if (current !== undefined) {
    const distance = order.indexOf(step) - order.indexOf(current);
    if (distance === 0) return 'running';
    if (distance > 0) return phase === 'aborting' ? 'skipped' : 'pending';
  }
  if (phase === 'published') return 'done';
  if (step === 'contributions') return abortReason === 'insufficient_participants' && !proposal ? 'failed' : 'done';
  if (step === 'reports') return proposal ? 'done' : abortReason === 'no_valid_proposal' ? 'failed' : 'skipped';
  if (step === 'votes') return decision ? 'done' : current === undefined ? 'failed' : 'done';
  return decision?.body.kind === 'ready' ? 'failed' : 'skipped';
}

/** Hides missing members once a step is done, because votes need only a quorum and answers only some holders. */
const omitUnneeded = (state: RoundStep['state'], parties: Party[]): Party[] =>
  state === 'done' ? parties.filter((party) => party.state !== 'missing') : parties;

function members(round: RoundState, state: RoundStep['state'], done: ReadonlyMap<MemberIndex, unknown>): Party[] {
  if (state === 'pending' || state === 'skipped') return [];
  return round.verified.epoch.body.members.map(({ id }, index) => {
    const member = index as MemberIndex;
    if (round.liars.has(member)) return { party: id, state: 'wrong' };
    return { party: id, state: done.has(member) ? 'done' : state === 'running' ? 'waiting' : 'missing' };
  });
}

const iso = (ms: number | undefined): string | null => (ms === undefined ? null : new Date(ms).toISOString());
