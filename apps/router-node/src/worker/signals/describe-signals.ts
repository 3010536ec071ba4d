/** Derives the state of the precomputed signals from the store, on the observation store's thread. */
import { type SignalStatus } from '@secagg/client/internal';
import { type Warning } from '@secagg/node-feature/warning';
import { defaultFields, QUALITY_FIELD_OPTIONS } from '@secagg/schema';
import {
  addTotals,
  formatNames,
  reportTotals,
  ROUTED_REQUESTS_NOTE,
  type SignalLayout,
  type SignalReport,
} from '@secagg/schema/internal';
import { type ObservationTables } from '../../store/observations/observation-tables';
import { FALSE_BOUND_MS, RECENT_MS, type SignalRecords } from '../../store/observations/signal-records';
import { LastResult } from '../observations/last-result';

type Tables = Pick<ObservationTables, 'localSignal' | 'features' | 'observations' | 'buckets'>;

export interface WaitingReport {
  readonly isEmpty: boolean;
  readonly report: SignalReport;
}

/** Finds the missing declarations while the fleet's fields are unknown. */
const ALL_FIELDS = defaultFields({ ...QUALITY_FIELD_OPTIONS, cost: true, latencySamples: true });

/**
 * @param layout the layout of the latest or the planned round, if the node knows one
 * @param cache saves each poll from adding up the waiting signals, which takes seconds if they have many pairs
 * @returns undefined if nothing waits and no signal has arrived recently
 */
export function describeSignals(
  tables: Tables,
  layout: SignalLayout | undefined,
  nowMs: number,
  cache = new LastResult<WaitingReport>(),
): SignalStatus | undefined {
  const { localSignal } = tables;
  const { records, scope } = localSignal;
  const sinceMs = nowMs - RECENT_MS;
  const inputs = [localSignal.revision, layout, tables.buckets.signed];
  const { isEmpty, report } = structuredClone(cache.get(inputs, () => reportWaiting(tables, layout)));
  const [latest, discarded] = [records.get('latest', sinceMs), records.get('discarded', sinceMs)];
  const lastRound = records.getLatestRound(sinceMs);
  const repeated = records.get('repeated', sinceMs);
  const errors = describeRouterErrors(records, nowMs);
  if (isEmpty && errors.length === 0 && !latest && !discarded && !repeated && !lastRound) return undefined;

  const { warnings, notes } = report;
  // Unlisted pairs still wait, so the report already covers them.
  const covered = new Set(['signal_not_in_catalogue', ...[...warnings, ...notes].map(({ code }) => code)]);
  for (const kind of ['warnings', 'notes'] as const)
    for (const entry of lastRound?.[kind] ?? [])
      if (!covered.has(entry.code)) report[kind].push({ ...entry, detail: `in the last round, ${entry.detail}` });
  warnings.push(...errors);
  if (discarded) warnings.push(describeDiscarded(discarded));
  const replaced = records.get('replaced', sinceMs);
  if (replaced) notes.push(describeReplaced(replaced));
  if (repeated) notes.push(describeRepeated(repeated));
  if (latest) {
    warnings.push(...checkObservations(tables, latest.startMs));
    notes.push(...latest.notes);
  }
  if (scope.isPerRequest) notes.push(ROUTED_REQUESTS_NOTE);
  return { ...report, counted: layout ? report.counted : null };
}

function reportWaiting({ localSignal, buckets: { matcher } }: Tables, layout: SignalLayout | undefined): WaitingReport {
  const waiting = localSignal.sumWaiting(layout);
  const totals = matcher ? addTotals([waiting], (key) => matcher.matchKey(key)) : waiting;
  const keys = Object.keys(totals.pairs);
  const assumed = layout ?? { keys: keys.sort(), fields: ALL_FIELDS, max_requests_per_router: Infinity };
  return { isEmpty: keys.length === 0, report: reportTotals(assumed, totals) };
}

/** An existing router may not check the response, so its owner must also find these errors in the status. */
function describeRouterErrors(records: SignalRecords, nowMs: number): Warning[] {
  const warnings: Warning[] = [];
  const rejected = records.get('rejected', nowMs - RECENT_MS);
  if (rejected)
    warnings.push({
      code: 'signal_rejected',
      detail:
        rejected.signals === 1
          ? `the node rejected a signal: ${rejected.message}`
          : `the node rejected ${rejected.signals} signals; the latest error: ${rejected.message}`,
      action:
        "correct the signals or the node's settings, because rejected signals can bias the fleet's result; several " +
        'workers or replicas need secagg join --several-senders; this warning lasts a day',
    });
  const invalidNames = records.get('invalidNames', nowMs - RECENT_MS);
  if (invalidNames) warnings.push({ ...invalidNames, action: `${invalidNames.action}; this warning lasts a day` });
  const stale = records.get('stale', nowMs - RECENT_MS);
  if (stale) warnings.push(describeStale(stale));
  const bounds = records.get('falseBounds', nowMs - FALSE_BOUND_MS)?.map((name) => `request_bounds.${name}`);
  if (bounds)
    warnings.push({
      code: 'signal_bound_exceeded',
      detail:
        `a mean exceeded ${bounds.join(' and ')}, so the declaration is false and epsilon does not cover these ` +
        "values of this router's requests; the node clamped the mean and retained the counts",
      action: 'make the router clamp each request before averaging, including timeouts; this warning lasts 30 days',
    });
  return warnings;
}

const describeStale = (requests: number): Warning => ({
  code: 'signal_expired',
  detail: `${requests} requests expired, because their signals ended more than one period before they arrived`,
  action: "check the sender's clock and time zone, and send each signal promptly; this warning lasts a day",
});

const describeRepeated = (requests: number): Warning => ({
  code: 'signal_repeated',
  detail: `signals with ${requests} requests were ignored as retries, because an earlier signal had an identical body`,
  action: 'if two senders can produce identical bodies, give each signal its own Idempotency-Key header',
});

const describeDiscarded = (requests: number): Warning => ({
  code: 'signal_discarded',
  detail:
    `${requests} requests in signals were deleted before a round used them: their pairs were unlisted for too long ` +
    'or exceeded maxUnlistedObservations, or the node was restored or changed its cluster or privacy unit',
  action: 'run secagg names to find the pairs that are still unlisted',
});

const describeReplaced = (requests: number): Warning => ({
  code: 'signal_replaced',
  detail: `later signals replaced ${requests} waiting requests, because they may include them`,
  action: 'if no request is in two of your signals, set signalPeriodsDisjoint, or severalSenders for several workers',
});

/** Only warns, because rejecting either source would let one request decide whether the others count. */
function checkObservations({ features, observations }: Tables, startMs: number): Warning[] {
  const recent = features.list().flatMap((feature) => feature.listKeysSince?.(startMs) ?? []);
  const observed = new Set([...recent, ...observations.waitingByKey(1).map(([key]) => key)]);
  const warning = {
    code: 'signal_and_observations',
    detail:
      'the node receives both signals and observations; observations enter only the rounds without a signal, and a ' +
      `request in both counts twice and has less privacy; the observations include ${formatNames([...observed])}`,
    action: 'send either signals or observations to this node',
  };
  return observed.size > 0 ? [warning] : [];
}
