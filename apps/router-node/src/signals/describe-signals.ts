/** Derives the state of the precomputed signals from the store, on the observation store's thread. */
import { type SignalStatus } from '@secagg/client/internal';
import { type Warning } from '@secagg/node-feature/warning';
import { defaultFields, QUALITY_FIELD_OPTIONS } from '@secagg/schema';
import { formatNames, reportTotals, ROUTED_REQUESTS_NOTE, type SignalLayout } from '@secagg/schema/internal';
import { type ObservationTables } from '../store/observation-tables';
import { RECENT_MS } from '../store/signal-records';

type Tables = Pick<ObservationTables, 'localSignal' | 'features' | 'observations'>;

/** Finds the missing declarations while the fleet's fields are unknown. */
const ALL_FIELDS = defaultFields({ ...QUALITY_FIELD_OPTIONS, cost: true, latencySamples: true });

/**
 * @param layout the layout of the latest or the planned round, if the node knows one
 * @returns undefined if nothing waits and no signal has arrived recently
 */
export function describeSignals(
  tables: Tables,
  layout: SignalLayout | undefined,
  nowMs: number,
): SignalStatus | undefined {
  const { localSignal } = tables;
  const { records, scope } = localSignal;
  const sinceMs = nowMs - RECENT_MS;
  const totals = localSignal.sumWaiting(layout);
  const keys = Object.keys(totals.pairs).sort();
  const [latest, discarded] = [records.get('latest', sinceMs), records.get('discarded', sinceMs)];
  const lastRound = records.getLatestRound(sinceMs);
  if (keys.length === 0 && !latest && !discarded && !lastRound) return undefined;

  const report = reportTotals(layout ?? { keys, fields: ALL_FIELDS, max_requests_per_router: Infinity }, totals);
  const { warnings, notes } = report;
  // Unlisted pairs still wait, so the report already covers them.
  const covered = new Set(['signal_not_in_catalogue', ...[...warnings, ...notes].map(({ code }) => code)]);
  for (const kind of ['warnings', 'notes'] as const)
    for (const entry of lastRound?.[kind] ?? [])
      if (!covered.has(entry.code)) report[kind].push({ ...entry, detail: `in the last round, ${entry.detail}` });
  if (discarded) warnings.push(describeDiscarded(discarded));
  const replaced = records.get('replaced', sinceMs);
  if (replaced) notes.push(describeReplaced(replaced));
  if (latest) {
    warnings.push(...checkObservations(tables, latest.startMs));
    notes.push(...latest.notes);
  }
  if (scope.isPerRequest) notes.push(ROUTED_REQUESTS_NOTE);
  return { ...report, counted: layout ? report.counted : null };
}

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
  action: 'if no request is in two of your signals, set signalPeriodsDisjoint',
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
