/**
 * Allocates round and epoch numbers, each of which a coordinator may sign only once (docs/design/protocol.md,
 * "Numbers and backups"). A coordinator restored from a backup does not know which numbers were used after the backup.
 * Announcements are therefore rate-limited per cluster, so that a restored coordinator can skip past every number that
 * could have been used. Epoch setups have their own, lower limit (setup-limit.ts), and therefore a shorter skip.
 *
 * Only a coordinator without a backup relies on the fleet for the highest number (progress-proofs.ts), because routers
 * may be unreachable. Numbers derived from the time would break quarantines, which count rounds.
 */
import { identityPublicKey } from '@secagg/crypto/internal/identity';
import { type AbortReason, type RoundConfig, SecaggError, type Signed } from '@secagg/schema';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { MAX_NUMBER_GAP } from '../epoch/verified-epoch';
import { type FleetView } from '../fleet/fleet-view';
import { type Step } from '../role';
import { isSignedBy, openDocument } from '../wire/documents';
import { hasUnlimitedSetups, SETUP_BURST, SETUP_INTERVAL_MS } from './setup-limit';
import { type CoordinatorContext, type CoordinatorEvent, type CoordinatorState } from './state';

/** The burst size of each cluster's announcement rate limit. The sustained rate is one round per second. */
const ROUND_BURST = 4096;

const ROUND_INTERVAL_MS = 1000;

const BURST_MS = ROUND_BURST * ROUND_INTERVAL_MS;

/**
 * Returns the next round number for a cluster.
 * @throws SecaggError `overloaded` if the announcement rate limit is exceeded.
 */
export function nextRoundNumber(state: CoordinatorState, cluster: string, nowMs: number): number {
  const { numbering } = state;
  const busyMs = numbering.busyUntilMs.get(cluster) ?? numbering.busyFromMs;
  // If the token bucket would take longer to refill than a full burst does, the clock was set back, so do not wait for
  // it.
  const waitMs = busyMs > nowMs + BURST_MS ? 0 : busyMs + ROUND_INTERVAL_MS - BURST_MS - nowMs;
  const problem = `too many rounds announced for this cluster (limit: a burst of ${ROUND_BURST}, then one per second)`;
  if (waitMs > 0) throw new SecaggError('overloaded', problem, { retryAfterS: Math.ceil(waitMs / 1000) });
  return highestRoundNumber(state, cluster) + 1;
}

/**
 * Returns the highest round number that this coordinator has used in a cluster, or may have used before it was
 * restored.
 */
export const highestRoundNumber = ({ latestRound, numbering }: CoordinatorState, cluster: string): number =>
  Math.max(latestRound.get(cluster) ?? 0, numbering.skippedTo.get(cluster) ?? numbering.skipped);

export const nextEpochNumber = (state: CoordinatorState): number =>
  Math.max(newestEpoch(state), state.numbering.epochsSkippedTo) + 1;

/** Returns whether a recovery has skipped an epoch number, in which case the nodes may know a later epoch. */
export const isSkippedEpoch = ({ numbering }: CoordinatorState, epoch: number): boolean =>
  epoch <= numbering.epochsSkippedTo;

/** Returns the highest epoch number in memory, whether or not that epoch is complete, or 0 if there is none. */
export function newestEpoch({ epochs }: CoordinatorState): number {
  let newest = 0;
  for (const number of epochs.keys()) newest = Math.max(newest, number);
  return newest;
}

/**
 * Counts an announcement against the rate limit. Rounds that a snapshot already counted are skipped when the journal is
 * replayed on top of it.
 */
export function applyAnnounced(
  { latestRound, numbering }: CoordinatorState,
  { cluster, round, round_time_ms }: Pick<RoundConfig, 'cluster' | 'round' | 'round_time_ms'>,
): void {
  if (round <= (latestRound.get(cluster) ?? 0)) return;
  const busyMs = Math.max(numbering.busyUntilMs.get(cluster) ?? numbering.busyFromMs, round_time_ms);
  numbering.busyUntilMs.set(cluster, Math.min(busyMs + ROUND_INTERVAL_MS, round_time_ms + BURST_MS));
}

/**
 * Applies a `restored` event. Numbers never decrease, because the journal may replay this event on top of a later
 * snapshot.
 */
export function applyRestored(
  { numbering, rounds }: CoordinatorState,
  event: Extract<CoordinatorEvent, { type: 'restored' }>,
): void {
  for (const [cluster, round] of event.rounds)
    numbering.skippedTo.set(cluster, Math.max(round, numbering.skippedTo.get(cluster) ?? 0));
  numbering.skipped = Math.max(numbering.skipped, event.otherRounds);
  numbering.epochsSkippedTo = Math.max(numbering.epochsSkippedTo, event.epochs);
  // Empty the token bucket, because a later restore from the same backup assumes that the burst was already used.
  const busyMs = event.atMs + BURST_MS;
  numbering.busyFromMs = Math.max(numbering.busyFromMs, busyMs);
  for (const [cluster, ms] of numbering.busyUntilMs) numbering.busyUntilMs.set(cluster, Math.max(ms, busyMs));
  // Refill the bucket for setups instead, because no round can start until a new epoch has formed.
  if (numbering.setupsBusyUntilMs !== undefined) numbering.setupsBusyUntilMs = 0;
  numbering.restoredAtMs = event.atMs;
  // Restart the timeouts, because members are asked again and need the usual time to respond.
  for (const round of rounds.values()) {
    round.closedAtMs = event.atMs;
    if (round.decidedAtMs !== undefined) round.decidedAtMs = event.atMs;
    if (round.presence) round.presence.atMs = event.atMs;
  }
}

/** Extra numbers to skip, to allow for rounding and small clock adjustments. */
const MARGIN = 16;

/**
 * Parties accept numbers up to {@link MAX_NUMBER_GAP} above the highest they know. The headroom allows for parties that
 * missed the latest rounds.
 */
const MAX_SKIP = MAX_NUMBER_GAP - 2 ** 14;

/** Information about the backup that a state was restored from. */
export interface RestoredFrom {
  /** When the backup was made, if known. */
  readonly madeAtMs?: number;
  /** The operator's upper bound on the number of rounds per cluster, and of epochs, since the backup. */
  readonly assumedNumbers?: number;
}

/**
 * Returns the events that a restored coordinator must commit before anything else. They skip every number that may have
 * been used since the backup, and request an abort of each round in which the coordinator may have signed further
 * messages before it lost its state.
 * @throws SecaggError `unavailable` if the clock is behind the backup, or if the backup is too old and the operator
 * gave no bound.
 */
export function resumeFromBackup(state: CoordinatorState, from: RestoredFrom, nowMs: number): Step<CoordinatorEvent> {
  const { assumedNumbers: assumed, madeAtMs = findLatestTime(state) } = from;
  const skip: Skip =
    assumed === undefined
      ? { rounds: requireSkipSince(madeAtMs, nowMs), epochs: computeOwnEpochSkip(state, madeAtMs, nowMs) }
      : { rounds: assumed, epochs: assumed };
  return resumeAt(state, nowMs, addSkip(listUsedNumbers(state), skip));
}

/**
 * Handles an announcement that this coordinator signed and a router sent back. If the state does not know the round, it
 * must have been rolled back, so the coordinator skips ahead as it does after a restore.
 * @throws SecaggError `bad_signature` if this coordinator did not sign the announcement.
 */
export function learnOfAnnouncement(
  state: CoordinatorState,
  { identity }: Pick<CoordinatorContext, 'identity'>,
  announcement: Signed,
  nowMs: number,
): Step<CoordinatorEvent> {
  const { secretKey, nextKey = secretKey } = identity;
  const keys = [secretKey, nextKey].map(identityPublicKey);
  const key =
    keys.find((candidate) => isSignedBy(roundConfigMessage, state.view.fleet, announcement, candidate)) ?? keys[0];
  const config = openDocument(roundConfigMessage, state.view.fleet, announcement, key, 'this coordinator');
  const { cluster, round, epoch, coordinator, round_time_ms } = config;
  if (coordinator !== identity.id)
    throw new SecaggError('bad_signature', 'the announcement names a different coordinator', { round });
  if (round <= highestRoundNumber(state, cluster)) return { events: [], reply: undefined };
  // An earlier recovery has covered the time before it. Two long skips would exceed the gap that parties accept.
  const coveredMs = Math.max(findLatestTime(state), state.numbering.restoredAtMs ?? 0);
  const own: Skip = {
    rounds: cappedSkipSince(coveredMs, nowMs),
    // A state without a complete epoch has no history that later setups could have continued.
    epochs: state.epoch ? computeOwnEpochSkip(state, coveredMs, nowMs) : 0,
  };
  const skipped = addSkip(listUsedNumbers(state), own);
  const highestRound = Math.max(
    round + cappedSkipSince(round_time_ms, nowMs),
    highestRoundNumber(state, cluster) + own.rounds,
  );
  return resumeAt(state, nowMs, {
    rounds: [...new Map(skipped.rounds).set(cluster, highestRound)],
    otherRounds: skipped.otherRounds,
    // The round's epoch had not expired, and failed setups may have followed it before the round was announced.
    epochs: Math.max(skipped.epochs, epoch + computeEpochSkip(findEarliestStart(state.view, round_time_ms), nowMs)),
  });
}

/** Returns the earliest start of an epoch that was still valid at `validAtMs` (check `epoch.lifetime`). */
export const findEarliestStart = ({ policy }: FleetView, validAtMs: number): number =>
  validAtMs - policy.committee.max_epoch_ms - policy.clock_tolerance_ms;

/** How many round numbers per cluster, and how many epoch numbers, a recovery skips. */
interface Skip {
  readonly rounds: number;
  readonly epochs: number;
}

/** The highest round and epoch numbers that may have been used. `otherRounds` applies to all unlisted clusters. */
type UsedNumbers = Pick<Extract<CoordinatorEvent, { type: 'restored' }>, 'rounds' | 'otherRounds' | 'epochs'>;

/** Returns the highest numbers that a state has used or skipped, raised to any of the given rounds and epochs. */
export function listUsedNumbers(
  state: CoordinatorState,
  moreRounds: readonly { readonly cluster: string; readonly round: number }[] = [],
  moreEpochs: readonly number[] = [],
): UsedNumbers {
  const rounds = new Map<string, number>();
  for (const cluster of [...state.latestRound.keys(), ...state.numbering.skippedTo.keys()])
    rounds.set(cluster, highestRoundNumber(state, cluster));
  for (const { cluster, round } of moreRounds)
    rounds.set(cluster, Math.max(round, rounds.get(cluster) ?? state.numbering.skipped));
  const epochs = Math.max(nextEpochNumber(state) - 1, ...moreEpochs);
  return { rounds: [...rounds], otherRounds: state.numbering.skipped, epochs };
}

/** Returns whether a state has skipped all of these numbers, in a recovery that they do not include. */
export const hasSkipped = ({ numbering }: CoordinatorState, used: UsedNumbers): boolean =>
  numbering.skipped > used.otherRounds &&
  numbering.epochsSkippedTo > used.epochs &&
  used.rounds.every(([cluster, round]) => (numbering.skippedTo.get(cluster) ?? numbering.skipped) > round);

/**
 * Like {@link resumeFromBackup}, for a state that has lost commits of which the caller still knows the numbers.
 * @param unseenMs For how long further numbers may have been used.
 */
export function resumeAfterRollback(
  state: CoordinatorState,
  known: UsedNumbers,
  unseenMs: number,
  nowMs: number,
): Step<CoordinatorEvent> {
  const rounds = known.rounds.map(([cluster, round]) => ({ cluster, round }));
  const used = listUsedNumbers(state, rounds, [known.epochs]);
  const otherRounds = Math.max(used.otherRounds, known.otherRounds);
  const skip: Skip = { rounds: cappedSkipSince(0, unseenMs), epochs: computeOwnEpochSkip(state, 0, unseenMs) };
  return resumeAt(state, nowMs, addSkip({ ...used, otherRounds }, skip));
}

const addSkip = ({ rounds, otherRounds, epochs }: UsedNumbers, skip: Skip): UsedNumbers => ({
  rounds: rounds.map(([cluster, round]) => [cluster, round + skip.rounds]),
  otherRounds: otherRounds + skip.rounds,
  epochs: epochs + skip.epochs,
});

/** Builds the events that continue above these numbers, and abort the rounds that the coordinator cannot continue. */
export function resumeAt(state: CoordinatorState, nowMs: number, numbers: UsedNumbers): Step<CoordinatorEvent> {
  const events: CoordinatorEvent[] = [{ type: 'restored', atMs: nowMs, ...numbers }];
  for (const [key, { phase }] of state.rounds) {
    // In these phases, the coordinator may have signed other receipts or another proposal before it lost its state. In
    // later phases it has nothing left to sign.
    if (phase === 'collecting' || phase === 'checking') events.push({ type: 'abort-proposed', key, reason: RESTORED });
  }
  return { events, reply: undefined };
}

const RESTORED: AbortReason = 'coordinator_restored';

function requireSkipSince(madeAtMs: number, nowMs: number): number {
  const fail = (problem: string): never => {
    const state = 'or give an upper bound on the rounds per cluster since the backup (secagg restore --assume-rounds)';
    throw new SecaggError('unavailable', `${problem}, ${state}`, { restored: true });
  };
  const [now, made] = [nowMs, madeAtMs].map(iso);
  if (nowMs < madeAtMs)
    fail(
      `the clock (${now}) is behind the backup (${made}), so the round numbers used since then are unknown: ` +
        'correct the clock',
    );
  const skip = skipSince(madeAtMs, nowMs);
  if (skip > MAX_SKIP)
    fail(`the backup (${made}) is too old to bound the round numbers used since then: restore a newer backup`);
  return skip;
}

/**
 * Returns an upper bound on the numbers used since `fromMs`, capped at the largest gap that parties accept. Returns the
 * cap if the clock is behind `fromMs`.
 */
export const cappedSkipSince = (fromMs: number, nowMs: number): number =>
  nowMs < fromMs ? MAX_SKIP : Math.min(MAX_SKIP, skipSince(fromMs, nowMs));

const skipSince = (fromMs: number, nowMs: number): number =>
  ROUND_BURST + Math.ceil((nowMs - fromMs) / ROUND_INTERVAL_MS) + MARGIN;

/**
 * Returns an upper bound on the epochs that were set up since `fromMs`, with the same cap as {@link cappedSkipSince}.
 */
export function computeEpochSkip(fromMs: number, nowMs: number): number {
  if (nowMs < fromMs) return MAX_SKIP;
  return Math.min(MAX_SKIP, SETUP_BURST + Math.ceil((nowMs - fromMs) / SETUP_INTERVAL_MS) + MARGIN);
}

/** Like {@link computeEpochSkip}, but skips as many epochs as rounds if the state's history had no limit on setups. */
const computeOwnEpochSkip = (state: CoordinatorState, fromMs: number, nowMs: number): number =>
  hasUnlimitedSetups(state) ? cappedSkipSince(fromMs, nowMs) : computeEpochSkip(fromMs, nowMs);

const iso = (ms: number): string => new Date(ms).toISOString();

/** Returns the latest timestamp in the state, which is a lower bound on when the backup was made. */
function findLatestTime({ view, rounds }: CoordinatorState): number {
  const times = [...rounds.values()].flatMap(({ verified: round, closedAtMs, decidedAtMs }) => [
    round.config.round_time_ms,
    closedAtMs ?? 0,
    decidedAtMs ?? 0,
  ]);
  return times.reduce((a, b) => Math.max(a, b), Math.max(view.policy.issued_at_ms, view.roster.issued_at_ms));
}
