/**
 * Checks that a signal covers the period of its round (docs/design/adr/0335-periods-for-the-classes.md). The checks use
 * only times, so that no request decides whether a router contributes.
 */
import { type RequestSignal, type RoundConfig, SecaggError } from '@secagg/schema';
import { formatDuration } from '@secagg/schema/internal/format-duration';
import { type LocalRouter } from './local-router';
import { getShortestPeriod } from '../core/router/elapsed-period';
import { getMaxDistanceMs } from './period-length';

const formatTime = (ms: number): string => new Date(ms).toISOString();

/** @throws SecaggError `stale_round` if the signal ended so long ago that it belongs to an earlier round. */
export function checkSignalAge({ periodMs }: LocalRouter, { timestamp }: RequestSignal, nowMs: number): void {
  if (nowMs - Date.parse(timestamp) <= getMaxDistanceMs(periodMs)) return;
  throw new SecaggError(
    'stale_round',
    `the signal missed its round: it ended at ${timestamp}, which is more than half a period of ` +
      `${formatDuration(periodMs)} ago; discard it, and send the next period's signal when that period ends`,
    { path: 'timestamp' },
  );
}

/** @throws SecaggError `stale_round` if the signal belongs to another round, or `policy` if its span is wrong. */
export function checkSignalPeriod(router: LocalRouter, signal: RequestSignal, round: RoundConfig, nowMs: number): void {
  if (router.periodMs === 0) return;
  checkSignalAge(router, signal, nowMs);
  const endMs = Date.parse(signal.timestamp);
  if (endMs - round.round_time_ms > getMaxDistanceMs(router.periodMs))
    throw new SecaggError(
      'stale_round',
      `round ${round.round} is for the period that ended at ${formatTime(round.round_time_ms)}, but the signal ended ` +
        `at ${signal.timestamp}; the coordinator must abort that round, or synchronise its clock`,
      { path: 'timestamp' },
    );
  if (signal.period_start !== undefined) checkSpan(router, Date.parse(signal.period_start), endMs, round);
}

/**
 * Uses only this router's clock, because the coordinator can date a round up to a day earlier or later.
 * @throws SecaggError `policy` within the period of the router's last contribution that was not refunded.
 */
export function checkWait(router: LocalRouter, nowMs: number): void {
  const previous = router.findPreviousSignal();
  if (!previous || router.periodMs === 0) return;
  const availableAtMs = previous.claimedMs + getShortestPeriod(router.periodMs);
  if (nowMs >= availableAtMs) return;
  throw new SecaggError(
    'policy',
    `this router contributes once per period of ${formatDuration(router.periodMs)}, so it cannot contribute again ` +
      `before ${formatTime(availableAtMs)}; if its last round was aborted, pass that outcome to receiveResult first`,
    { availableAtMs },
  );
}

function checkSpan({ periodMs, lastSignal }: LocalRouter, startMs: number, endMs: number, round: RoundConfig): void {
  const reject = (problem: string): SecaggError => new SecaggError('policy', problem, { path: 'period_start' });
  if (round.start_ms !== undefined && round.start_ms - startMs > getMaxDistanceMs(periodMs))
    throw reject(
      `the period of round ${round.round} starts at ${formatTime(round.start_ms)}, but the signal starts at ` +
        `${formatTime(startMs)}; discard the requests of a period whose round this router missed`,
    );
  // A coordinator could otherwise abort a round, and sum the next seconds with the whole period of an absent router.
  // A router's first signal may be short, also when it is sent again.
  const mayBeShort = !lastSignal || startMs <= (lastSignal.startMs ?? -Infinity);
  if (!mayBeShort && endMs - startMs < getShortestPeriod(periodMs))
    throw reject(
      `expected a signal that covers a period of ${formatDuration(periodMs)}, got ` +
        `${formatDuration(endMs - startMs, 'nearest')}; after an aborted round, send the same signal again`,
    );
}
