/**
 * Decides which model–task pairs have an entry in a served signal. GAP-371 requires a latency, and a router reads only
 * the entries, so a pair without a measured latency moves next to the signal (docs/design/adr/0309).
 */
import { type RewardSignal } from '../signal/signal';
import { type DecodedSums, type KeyDetails, type Withheld } from './decode';
import { readDisplayedValue } from './displayed-values';
import { type EntryWithoutLatency, findLatencyBound, type ScreenedResult } from './noisy-values';

/** Below this success rate, a pair retains its entry, because a router must learn of the failures. */
const FAILING_RATE = 0.5;

type Screened = ScreenedResult<DecodedSums>;

function hasMeasuredLatency(result: Screened, key: string): boolean {
  const shown = readDisplayedValue(result, key, 'avg_latency');
  return shown !== undefined && !shown.isWithheld && shown.high < Infinity;
}

/** A linear mean is withheld if it is too close to zero for its error, so omitting it would remove the fastest models. */
function findUpperEnd(result: Screened, key: string): number | undefined {
  if (result.details[key].highest_knots?.avg_latency !== undefined) return undefined;
  const high = readDisplayedValue(result, key, 'avg_latency')?.high;
  return high === Infinity ? undefined : high;
}

/**
 * Leaves only entries whose latency is a measurement with a two-sided interval, or a substitute that `latency_withheld`
 * marks. A substitute is never optimistic: it is the upper end of the interval, or else the fleet's bound.
 */
export function selectMeasuredEntries<Result extends Screened>(result: Result): Result {
  const bound = findLatencyBound(result);
  const measuresLatency = result.bounds?.latency_s !== undefined;
  const entries: Record<string, RewardSignal> = {};
  const moved: Record<string, EntryWithoutLatency> = {};
  const details: Record<string, KeyDetails> = { ...result.details };
  const withheld: Withheld[] = [...result.withheld];
  for (const [key, entry] of Object.entries(result.signal.reward_signals)) {
    if (hasMeasuredLatency(result, key)) {
      entries[key] = entry;
      continue;
    }
    if (!details[key].latency_withheld) {
      withheld.push({ key, measure: 'avg_latency', reason: 'lower_bound' });
      details[key] = { ...details[key], latency_withheld: true, visible_latency_s: entry.avg_latency };
    }
    const needsEntry = !measuresLatency || entry.success_rate < FAILING_RATE;
    const substitute = findUpperEnd(result, key) ?? (needsEntry ? bound : undefined);
    const { avg_latency: _unmeasured, ...others } = entry;
    if (substitute === undefined) moved[key] = others;
    else entries[key] = { ...entry, avg_latency: Math.min(substitute, bound) };
  }
  const signal = { ...result.signal, reward_signals: entries };
  return { ...result, signal, details, withheld, ...(Object.keys(moved).length > 0 && { without_latency: moved }) };
}
