/**
 * Applies retention. A finished round is first removed from memory and the journal, then its transcript is deleted, and
 * finally its record.
 */
import { type Part } from '@secagg/host/parts';
import { releaseEpochs } from '@secagg/protocol/internal/core/coordinator/epochs';
import { type CoordinatorState, type RoundState } from '@secagg/protocol/internal/core/coordinator/state';
import {
  countDecided,
  getAttestationTimes,
  MIN_ATTESTATION_MS,
} from '@secagg/protocol/internal/core/round/attestation-time';
import { clamp } from '@secagg/schema/internal/clamp';
import { isFinalPhase } from '@secagg/schema/internal/final-phase';
import { MINUTE_MS } from '@secagg/schema/internal/time-units';
import { type Config } from '../config';
import { type RuntimeState } from '../state/runtime-state';
import { TRUST_MS } from '../retention-limits';
import { TASKS } from '../tasks';
import { describeParticipation } from './round-participation';

/** Pruning resumes in the next run after this long, so that a backlog does not delay the removal of rounds. */
const MAX_PRUNE_MS = 30_000;

type Retention = Pick<Config, 'finishedRoundRetentionMs' | 'transcriptRetentionMs' | 'recordRetentionMs'>;

/**
 * Protects against deleting data because the wall clock jumped ahead. It uses the earliest time implied by any clock
 * sample from the last ten minutes, or from the retention period if that is shorter.
 */
export class RetentionClock {
  /** Samples of the offset between the wall clock and the monotonic clock. */
  private samples: { readonly ranMs: number; readonly aheadMs: number }[] = [];
  private readonly startedMs = performance.now();

  constructor(private readonly now: () => number) {
    this.sample();
  }

  /** The time since the service started, on the monotonic clock. */
  get uptimeMs(): number {
    return performance.now() - this.startedMs;
  }

  sample(): void {
    const ranMs = performance.now();
    this.samples.push({ ranMs, aheadMs: this.now() - ranMs });
    while (this.samples.length > 1 && this.samples[1].ranMs <= ranMs - TRUST_MS) this.samples.shift();
  }

  /**
   * Returns the cutoff before which finished data may be deleted, or 0 if there are not enough samples yet. It is an
   * integer, because PostgreSQL rejects a fraction as a bigint parameter.
   */
  before(retentionMs: number): number {
    const ranMs = performance.now();
    const since = ranMs - Math.min(TRUST_MS, retentionMs);
    const earlier = this.samples.filter((sample) => sample.ranMs <= since);
    if (earlier.length === 0) return 0;
    const agreed = this.samples.slice(earlier.length - 1).map(({ aheadMs }) => aheadMs);
    return Math.floor(ranMs + Math.min(...agreed) - retentionMs);
  }
}

/**
 * Returns the latest time at which a round must have finished to be removed from memory. Only a round in memory accepts
 * attestations and has an attested outcome, so a large round also stays while members download its transcript.
 */
function findReleaseCutoff(round: RoundState, retentionMs: number, clock: RetentionClock): number {
  const { phase, decision, verified, outcomes } = round;
  if (phase !== 'published' || !decision) return clock.before(retentionMs);
  const extraMs = getAttestationTimes(verified, countDecided(decision)).attestationMs - MIN_ATTESTATION_MS;
  // After a restart, the members have to download the transcript again.
  const isAttested = outcomes.size >= verified.epoch.threshold;
  if (!isAttested && extraMs > 0 && clock.uptimeMs < retentionMs + extraMs) return 0;
  return clock.before(retentionMs + extraMs);
}

async function deleteExpiredData(
  runtime: RuntimeState,
  retention: Retention,
  clock: RetentionClock,
  isStopped: () => boolean,
): Promise<void> {
  const { journal, store } = runtime;
  clock.sample();
  for (const [key, round] of [...journal.state.rounds]) {
    if (!isFinalPhase(round.phase)) continue;
    const record = await store.finishedRound(key);
    // If the phase has changed since the record was written, a new record is about to replace it.
    if (record?.phase !== round.phase) continue;
    if (record.finishedAtMs > findReleaseCutoff(round, retention.finishedRoundRetentionMs, clock)) continue;
    // Attestations arrive after the record is written, so only now is it known who took part.
    const participation = describeParticipation(journal.state, round);
    await store.participation.write(key, record.phase, participation);
    // Check the round again, because a late vote may have decided it, or another member may have attested it.
    const isOver = ({ rounds }: CoordinatorState): boolean =>
      rounds.get(key)?.phase === record.phase && rounds.get(key)?.outcomes.size === participation.attested.count;
    await journal.recordIfDue((state) => (isOver(state) ? [{ type: 'round-released', key }] : []));
  }
  await journal.recordIfDue((state) => releaseEpochs(state).events);
  const untilMs = performance.now() + MAX_PRUNE_MS;
  const shouldStop = (): boolean => isStopped() || performance.now() > untilMs;
  await store.pruneTranscripts(clock.before(retention.transcriptRetentionMs), shouldStop);
  await store.pruneRecords(clock.before(retention.recordRetentionMs), shouldStop);
}

/** Deletes expired data once a minute, or more often if finished rounds are retained for less than a minute. */
export function createRetentionTask(
  runtime: RuntimeState,
  times: Retention,
): Part & { applyRetention(): Promise<unknown> } {
  const everyMs = clamp(times.finishedRoundRetentionMs, 1000, MINUTE_MS);
  const clock = new RetentionClock(runtime.now);
  let isStopped = false;
  const applyRetention = () => deleteExpiredData(runtime, times, clock, () => isStopped);
  const timer = runtime.tasks.every(TASKS.retention, everyMs, applyRetention);
  return {
    ...timer,
    applyRetention: () => runtime.tasks.runUntilDone(TASKS.retention, applyRetention),
    stop: () => {
      isStopped = true;
      return timer.stop?.();
    },
  };
}
