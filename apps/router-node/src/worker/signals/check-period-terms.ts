/** Rejects the signals that would single out this router in a cluster with periods. */
import { type RequestSignal, SecaggError } from '@secagg/schema';
import { checkLatencyBound } from '@secagg/schema/internal/layout/check-latency-bound';
import { type SignalTotals } from '@secagg/schema/internal/signal/totals';
import { type ObservationTables } from '../../store/observations/observation-tables';
import { PERIOD_STEPS } from '../../store/observations/claims/periods';

type Tables = Pick<ObservationTables, 'localSignal' | 'periods' | 'transaction'>;

const LATENCY_ADVICE =
  "declare it with secagg join --signal-measures, or ask the fleet's operator for --measures success";

/**
 * The checks use only declarations and times, so that no request decides whether the others count.
 * @throws SecaggError `policy`
 */
export function checkPeriodTerms(tables: Tables, signal: RequestSignal, totals: SignalTotals, nowMs: number): void {
  const { terms } = tables.periods;
  if (!terms) return;
  checkLatencyBound(terms.layout, totals, LATENCY_ADVICE);
  // A stale signal expires, so its length does not matter.
  if (!tables.periods.isStale(Date.parse(signal.timestamp), nowMs)) checkSpan(tables, signal, terms.minMs, nowMs);
}

function checkSpan(tables: Tables, signal: RequestSignal, minMs: number, nowMs: number): void {
  const { previous, records } = tables.localSignal;
  const endMs = Date.parse(signal.timestamp);
  // Without a declared start, a signal begins where the previous one ended. That includes a rejected one, because
  // otherwise a single pause would make every later signal too long.
  const rejectedMs = records.get('overlongEndMs') ?? 0;
  const inferredMs = Math.max(previous?.endMs ?? endMs, rejectedMs < endMs ? rejectedMs : 0);
  const spanMs = endMs - (signal.period_start === undefined ? inferredMs : Date.parse(signal.period_start));
  if (spanMs <= minMs + minMs / PERIOD_STEPS) return;
  tables.transaction(() => records.put('overlongEndMs', endMs, nowMs));
  throw new SecaggError(
    'policy',
    `expected a signal that spans at most one period (${minMs / 1000} s), got ${Math.ceil(spanMs / 1000)} s; ` +
      'discard its requests and send signals more often, or set period_start if the requests are more recent',
    { path: 'period_start' },
  );
}
