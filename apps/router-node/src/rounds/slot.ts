/**
 * Chooses when to send a contribution. The time is fixed before the data is read, so that it does not reveal how long
 * preparation took (docs/design/protocol.md, "The slot").
 */
import { pause } from '@secagg/coordinator-api/http/backoff';
import { ensure } from '@secagg/protocol/internal/core/checks/check';
import { findQuotaRowsMs, PREPARATION_MS } from '@secagg/protocol/internal/core/round/preparation-time';
import { type RoundConfig } from '@secagg/schema';
import { layoutDimension } from '@secagg/schema/internal/layout/layout';
import { findScoreTarget } from '@secagg/schema/internal/layout/select-scores';
import { type SignedPairs } from '@secagg/schema/internal/layout/signed-pairs';
import { type Config } from '../config';
import { getSampleLimits } from '../store/observations/sample/sample-limits';
import { getRequestLimit } from '../worker/messages';

export interface Slot {
  /** The local time at which this node first saw the round. */
  readonly seenAtMs: number;
  /** The local time at which this node sends its contribution. */
  readonly sendAtMs: number;
}

export interface SlotConfig extends Pick<
  Config,
  'prepareMs' | 'sendSpreadMs' | 'maxRequestsPerRound' | 'maxObservations' | 'scoresPerPair'
> {
  /** The pairs that the round's policy signs. */
  readonly pairs?: SignedPairs | undefined;
}

function getMsPerCoordinate({ verified_inputs, layout }: RoundConfig): number {
  if (verified_inputs) return PREPARATION_MS.perProvenCoordinate;
  return layout.vector ? PREPARATION_MS.perVectorElement : PREPARATION_MS.perCoordinate;
}

/** Returns the time for reading a full store without quotas, and for first returning an aborted round's rows to it. */
function getStoreMs({ layout }: RoundConfig, limits: SlotConfig): number {
  if (layout.max_requests_per_pair === undefined) return 0;
  const msPerRow = PREPARATION_MS.perStoredRow + (limits.scoresPerPair ? PREPARATION_MS.perRowForScores : 0);
  return Math.min(msPerRow * getSampleLimits(limits).maxObservations, PREPARATION_MS.maxForStore);
}

const getRowsMs = (config: RoundConfig, limits: SlotConfig): number =>
  findQuotaRowsMs(limits.pairs, config.layout.keys.length, {
    ...limits,
    scoresPerPair: findScoreTarget(limits.scoresPerPair, config.layout),
  }) ?? getStoreMs(config, limits) + PREPARATION_MS.perRequest * getRequestLimit(config, limits);

/** Returns an upper bound on the preparation time. It depends on limits and settings, never on the node's data. */
export const preparationMs = (config: RoundConfig, limits: SlotConfig): number =>
  limits.prepareMs +
  getRowsMs(config, limits) +
  (getMsPerCoordinate(config) + PREPARATION_MS.perCarriedCoordinate * (config.carried?.rounds.length ?? 0)) *
    layoutDimension(config.layout);

/**
 * Chooses a send time that is no earlier than the announced time and leaves enough time for preparation. Random jitter
 * spreads out the nodes.
 * @param uniform a random number in [0, 1)
 * @throws SecaggError `slot_missed` if the round would be closed by then
 */
// eslint-disable-next-line no-restricted-properties -- jitter
export function chooseSlot(config: RoundConfig, limits: SlotConfig, seenAtMs: number, uniform = Math.random()): Slot {
  const { round, round_time_ms, send_from_ms, deadline_ms } = config;
  const delayMs = send_from_ms - round_time_ms;
  const neededMs = preparationMs(config, limits);
  const leftMs = deadline_ms - round_time_ms - Math.max(delayMs, neededMs);
  ensure(
    'timing.slot',
    leftMs > 0,
    'slot_missed',
    `round ${round} closes ${deadline_ms - round_time_ms} ms after its announcement, but this node needs up to ` +
      `${Math.ceil(neededMs)} ms to prepare`,
    { round },
  );
  const spreadMs = Math.min(limits.sendSpreadMs, leftMs / 10);
  const fromMs = Math.max(toLocalSendTime(delayMs, send_from_ms, seenAtMs), seenAtMs + neededMs);
  return { seenAtMs, sendAtMs: fromMs + uniform * spreadMs };
}

/** Chooses the slot for a contribution that was prepared before a restart. */
export function chooseResumedSlot(
  { round_time_ms, send_from_ms, deadline_ms }: RoundConfig,
  { sendSpreadMs }: Pick<SlotConfig, 'sendSpreadMs'>,
  nowMs: number,
): Slot {
  const spreadMs = Math.min(sendSpreadMs, (deadline_ms - send_from_ms) / 10);
  return {
    seenAtMs: nowMs,
    // eslint-disable-next-line no-restricted-properties -- jitter
    sendAtMs: toLocalSendTime(send_from_ms - round_time_ms, send_from_ms, nowMs) + Math.random() * spreadMs,
  };
}

/**
 * Converts the announced send time to the local clock. The announced time is used if it is plausible. Otherwise the
 * announced delay is added to the time when the node saw the round. Without this, a slow clock would miss the deadline,
 * and a fast clock would send at a time that reveals how long the noise took to generate.
 */
export function toLocalSendTime(delayMs: number, sendFromMs: number, seenAtMs: number): number {
  const isPlausible = sendFromMs > seenAtMs && sendFromMs <= seenAtMs + delayMs;
  return isPlausible ? sendFromMs : seenAtMs + delayMs;
}

/** Waits for the slot. The test clock identifies the slot's timer by this function's name. */
export const untilSlot = ({ sendAtMs }: Slot, nowMs: number, signal: AbortSignal): Promise<void> =>
  pause(Math.max(0, sendAtMs - nowMs), signal);

/** Resolves to the prepared value if it is ready `recordMs` before the slot, and to undefined otherwise. */
export async function readyBySlot<T>(
  preparing: Promise<T>,
  { sendAtMs }: Slot,
  recordMs: number,
  nowMs: number,
  signal: AbortSignal,
): Promise<T | undefined> {
  const waiting = new AbortController();
  const slot = pause(Math.max(0, sendAtMs - recordMs - nowMs), AbortSignal.any([signal, waiting.signal]));
  try {
    return await Promise.race([preparing, slot.then(() => undefined)]);
  } finally {
    slot.catch(() => undefined);
    waiting.abort();
  }
}
