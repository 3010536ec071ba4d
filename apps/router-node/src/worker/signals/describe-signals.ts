/** Derives the state of the precomputed signals from the store, on the observation store's thread. */
import { type Condition } from '@secagg/conditions/condition';
import { type SignalStatus } from '@secagg/coordinator-api/signal-status';
import { reportTally, type SignalWarning } from '@secagg/schema/internal/layout/signal-report';
import { type SignalLayout, SignalTally } from '@secagg/schema/internal/layout/signal-tally';
import { buildSignedFields, createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { ROUTED_REQUESTS_NOTE } from '@secagg/schema/internal/signal/declarations';
import { addTotals, type SignalTotals } from '@secagg/schema/internal/signal/totals';
import { type ObservationTables } from '../../store/observations/observation-tables';
import { FALSE_BOUND_MS, RECENT_MS, type SignalRecords } from '../../store/observations/signals/signal-records';
import {
  signalAndObservations,
  signalBoundExceeded,
  signalDiscarded,
  signalExpired,
  signalRejected,
  signalRepeated,
  toSignalCondition,
} from '../../conditions/signal-conditions';

type Tables = Pick<ObservationTables, 'localSignal' | 'features' | 'observations' | 'buckets'>;

/** The status of the signals, before its conditions are rendered. */
export interface SignalState extends Pick<SignalStatus, 'requests' | 'counted' | 'withheld'> {
  readonly warnings: Condition[];
  readonly notes: Condition[];
}

const fromWarning = (entry: SignalWarning): Condition => toSignalCondition({ ...entry, isNote: false });
const fromNote = (entry: SignalWarning): Condition => toSignalCondition({ ...entry, isNote: true });

/** Finds the missing declarations while the fleet's fields are unknown. */
const ALL_FIELDS = buildSignedFields(createSignedLayout({ input: 'signals' }));

/**
 * @param layout the layout of the latest or the planned round, if the node knows one
 * @returns undefined if nothing waits and no signal has arrived recently
 */
export function describeSignals(
  tables: Tables,
  layout: SignalLayout | undefined,
  nowMs: number,
): SignalState | undefined {
  const { localSignal } = tables;
  const { records } = localSignal;
  const sinceMs = nowMs - RECENT_MS;
  const tally = tallyWaiting(tables, layout);
  const report = reportTally(tally);
  const latest = records.get('latest', sinceMs);
  const discarded = records.get('discarded', sinceMs);
  const lastRound = records.getLatestRound(sinceMs);
  const repeated = records.get('repeated', sinceMs);
  const errors = describeRouterErrors(records, nowMs);
  if (tally.isEmpty && errors.length === 0 && !latest && !discarded && !repeated && !lastRound) return undefined;

  // Unlisted pairs still wait, so the report already covers them.
  const covered = new Set([
    'signal_not_in_catalogue',
    ...[...report.warnings, ...report.notes].map(({ code }) => code),
  ]);
  for (const kind of ['warnings', 'notes'] as const)
    for (const entry of lastRound?.[kind] ?? [])
      if (!covered.has(entry.code)) report[kind].push({ ...entry, detail: `in the last round, ${entry.detail}` });
  const warnings = [...report.warnings.map(fromWarning), ...errors];
  const notes = report.notes.map(fromNote);
  if (discarded) warnings.push(signalDiscarded({ requests: discarded }));
  if (repeated) notes.push(signalRepeated({ requests: repeated }));
  if (latest) {
    warnings.push(...checkObservations(tables, latest.startMs));
    notes.push(...latest.notes.map(fromNote));
  }
  notes.push(fromNote(ROUTED_REQUESTS_NOTE));
  return { ...report, warnings, notes, counted: layout ? report.counted : null };
}

/** Every signal and every poll needs the tally, so the store updates it as signals arrive. */
function tallyWaiting({ localSignal, buckets }: Tables, layout: SignalLayout | undefined): SignalTally {
  const { matcher, signed } = buckets;
  const createView = () => {
    const tally = new SignalTally(layout ?? { fields: ALL_FIELDS, max_requests_per_router: Infinity });
    const add = (totals: SignalTotals): SignalTally =>
      tally.add(matcher ? addTotals([totals], (key) => matcher.matchKey(key)) : totals);
    return { tally, add };
  };
  return localSignal.follow('report', [layout, signed], createView, layout).tally;
}

/** An existing router may not check the response, so its owner must also find these errors in the status. */
function describeRouterErrors(records: SignalRecords, nowMs: number): Condition[] {
  const warnings: Condition[] = [];
  const rejected = records.get('rejected', nowMs - RECENT_MS);
  if (rejected) warnings.push(signalRejected(rejected));
  for (const name of ['invalidNames', 'nanMeans'] as const) {
    const warning = records.get(name, nowMs - RECENT_MS);
    if (warning) warnings.push(fromWarning({ ...warning, action: `${warning.action}; this warning lasts a day` }));
  }
  const stale = records.get('stale', nowMs - RECENT_MS);
  if (stale) warnings.push(signalExpired({ requests: stale }));
  const bounds = records.get('falseBounds', nowMs - FALSE_BOUND_MS);
  if (bounds) warnings.push(signalBoundExceeded(bounds));
  return warnings;
}

/** Only warns, because rejecting either source would let one request decide whether the others count. */
function checkObservations({ features, observations }: Tables, startMs: number): Condition[] {
  const recent = features.list().flatMap((feature) => feature.listKeysSince?.(startMs) ?? []);
  const observed = new Set([...recent, ...observations.waitingByKey(1).map(([key]) => key)]);
  return observed.size > 0 ? [signalAndObservations([...observed])] : [];
}
