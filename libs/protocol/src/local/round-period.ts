/** Chooses the period of the coordinator class's next round (docs/design/adr/0335-periods-for-the-classes.md). */
import { SecaggError } from '@secagg/schema';
import { formatDuration } from '@secagg/schema/internal/format-duration';
import { pastRounds } from '../core/coordinator/past-rounds';
import { getClusterName } from './cluster-name';
import { type LocalCoordinator, type RecentRounds } from './local-coordinator';
import { getShortestPeriod } from '../core/router/elapsed-period';

export interface RoundPeriod {
  /** Absent unless the policy signs periods. */
  readonly startMs: number | undefined;
  readonly roundTimeMs: number;
  /** The coordinator's record after it has announced the round. */
  readonly recentRounds: RecentRounds;
}

/** Keys from earlier releases record only their latest announcement. A fleet's first period starts at the time 0. */
export const getRecentRounds = (party: LocalCoordinator): RecentRounds =>
  party.recentRounds ?? { timesMs: [pastRounds(party.state, getClusterName(party)).announcedAtMs], isAborted: false };

/** Lets the next round repeat the period of the latest one, which has published nothing. */
export function releasePeriod(party: LocalCoordinator): void {
  party.recentRounds = { ...getRecentRounds(party), isAborted: true };
}

/**
 * Starts the period at the latest round that is old enough. That can be an aborted round, because a node that never
 * received its refund accepts no earlier start.
 * @throws SecaggError `policy` if the period has not ended.
 */
export function planPeriod(party: LocalCoordinator, nowMs: number): RoundPeriod {
  const { periodMs } = party;
  const { timesMs, isAborted } = getRecentRounds(party);
  const candidates = isAborted ? timesMs : timesMs.slice(-1);
  const shortestMs = getShortestPeriod(periodMs);
  const index = candidates.findLastIndex((timeMs) => periodMs === 0 || nowMs - timeMs >= shortestMs);
  if (index === -1) throw createEarlyError(periodMs, candidates[0] + shortestMs);
  const startMs = candidates[index];
  const isSigned = party.state.view.policy.clusters[0].periods !== undefined;
  // Every party checks the full length of a signed period, so a slightly early round is dated at the period's end.
  const roundTimeMs = isSigned ? Math.max(nowMs, startMs + periodMs) : nowMs;
  return {
    startMs: isSigned ? startMs : undefined,
    roundTimeMs,
    recentRounds: { timesMs: [...candidates.slice(index), roundTimeMs], isAborted: false },
  };
}

const createEarlyError = (periodMs: number, availableAtMs: number): SecaggError =>
  new SecaggError(
    'policy',
    `the keys allow one round per period of ${formatDuration(periodMs)}, so the next round cannot start before ` +
      `${new Date(availableAtMs).toISOString()}; in a test, create the keys with periodMs: 0`,
    { availableAtMs },
  );
