/**
 * Ensures that no signal counts twice (docs/design/privacy-analysis.md, "Several senders and retries").
 *
 * The node compares digests, because tracking each sender would need a stable id, which GAP-371 signals and autoscaled
 * replicas lack. A known key with different `reward_signals` is an error, because workers that number their keys would
 * otherwise lose signals silently.
 */
import { type RequestSignal, SecaggError } from '@secagg/schema';
import { checkPeriod, MAX_SIGNAL_SKEW_MS, type SignalDeclarations } from '@secagg/schema/internal/signal/declarations';
import { type SignalDigests } from '../../store/observations/signals/accepted-signals';
import { type ObservationTables } from '../../store/observations/observation-tables';

type Tables = Pick<ObservationTables, 'localSignal' | 'periods' | 'transaction'>;

interface Arrival {
  readonly signal: RequestSignal;
  readonly digests: SignalDigests;
  readonly nowMs: number;
}

const SEVERAL_SENDERS_HINT =
  'if several workers or replicas send signals, declare severalSenders (secagg join --several-senders)';

/**
 * Returns true if a single sender repeats the entries of the only signal that was accepted under its key. Earlier
 * releases ignore this key, so a sender may use the same one for all of its signals.
 */
function isKeyedRetry({ localSignal }: Tables, signal: RequestSignal, digests: SignalDigests): boolean {
  const original = localSignal.accepted.findByKey(digests);
  if (!original?.hasSameEntries || original.isKeyReused) return false;
  const isLaterPeriod = signal.period_start !== undefined && Date.parse(signal.period_start) >= original.endMs;
  return !isLaterPeriod && Object.keys(signal.reward_signals).length > 0;
}

/**
 * Checks a signal from one of several senders, whose periods may overlap and arrive in any order.
 * @returns what identifies the signal as a retry, or undefined if it is new
 * @throws SecaggError `duplicate` if its key was used for other entries or it is too old to check, or `invalid`
 */
export function findRetry(tables: Tables, arrival: Arrival): 'key' | 'body' | undefined {
  const { signal, digests, nowMs } = arrival;
  const { accepted } = tables.localSignal;
  const original = accepted.findByKey(digests);
  if (original?.hasSameEntries) return 'key';
  if (original)
    throw new SecaggError(
      'duplicate',
      'a signal with different reward_signals was already accepted under this idempotency key; use a key that is ' +
        'unique across all senders, such as a UUID, and do not add requests to a retry',
      { path: 'Idempotency-Key' },
    );
  if (accepted.hasBody(digests)) return 'body';

  checkTimes(arrival);
  if (accepted.horizonMs > nowMs + MAX_SIGNAL_SKEW_MS)
    tables.transaction(() => {
      accepted.deferHorizon(accepted.horizonMs, nowMs);
      accepted.horizonMs = nowMs;
    });
  checkHorizon(signal, accepted.horizonMs);
  checkDeferredHorizons(tables, arrival);
  return undefined;
}

/**
 * Checks that the signal of a single sender follows its previous one.
 * @throws SecaggError `duplicate`, with the reason `retry` if the signal has already counted, or `invalid`
 */
export function checkOrder(tables: Tables, arrival: Arrival, declared: SignalDeclarations): void {
  const { signal, digests, nowMs } = arrival;
  const { localSignal } = tables;
  const { accepted, previous } = localSignal;
  if (isKeyedRetry(tables, signal, digests)) throw createRetryError(tables, arrival, { path: 'Idempotency-Key' });
  checkTimes(arrival);
  const isKnown = accepted.hasBody({ ...digests, key: null });
  // The clock was set back. Every accepted request has already happened, so the next period can start now.
  if (previous && previous.endMs > nowMs + MAX_SIGNAL_SKEW_MS)
    tables.transaction(() => {
      accepted.deferHorizon(previous.endMs, nowMs);
      localSignal.previous = { ...previous, endMs: nowMs };
    });
  try {
    checkPeriod(signal, declared, localSignal.previous, nowMs);
  } catch (error) {
    if (!(error instanceof SecaggError)) throw error;
    const { path, reason } = error.details;
    // Two workers can send the same timestamp and round, so these identify a retry only if there is no digest.
    if (isKnown || (reason === 'retry' && Date.parse(signal.timestamp) <= accepted.horizonMs))
      throw createRetryError(tables, arrival, { path });
    throw new SecaggError('duplicate', `${error.message}; ${SEVERAL_SENDERS_HINT}`, { path });
  }
  if (isKnown) throw createRetryError(tables, arrival);
  checkDeferredHorizons(tables, arrival);
}

function createRetryError(
  { periods }: Tables,
  { signal, nowMs }: Arrival,
  details?: SecaggError['details'],
): SecaggError {
  const exception = periods.isStale(Date.parse(signal.timestamp), nowMs) ? ', unless it expired on arrival' : '';
  return new SecaggError(
    'duplicate',
    `this signal has already counted${exception}; treat it as delivered, because sending its requests in another ` +
      'signal could count a request twice',
    { ...details, reason: 'retry' },
  );
}

/** Rejects a signal from the future. A clock that is behind only at the node therefore never moves a horizon. */
const checkTimes = ({ signal, nowMs }: Arrival): void => checkPeriod(signal, {}, undefined, nowMs);

/** The node cannot know which of two clock readings was wrong, so a horizon applies again once the clock reaches it. */
function checkDeferredHorizons({ localSignal }: Tables, { signal, nowMs }: Arrival): void {
  for (const horizonMs of localSignal.accepted.deferredHorizonsMs)
    if (horizonMs <= Math.max(nowMs, Date.parse(signal.timestamp))) checkHorizon(signal, horizonMs);
}

function checkHorizon({ period_start: start, timestamp }: RequestSignal, horizonMs: number): void {
  if (start === undefined ? Date.parse(timestamp) > horizonMs : Date.parse(start) >= horizonMs) return;
  throw new SecaggError(
    'duplicate',
    'the signal could count a request twice: the node cannot recognise retries of signals up to ' +
      `${new Date(horizonMs).toISOString()}, because of their age, a restore, an upgrade or a change of its clock; ` +
      'send only later requests',
    { path: start === undefined ? 'timestamp' : 'period_start' },
  );
}
