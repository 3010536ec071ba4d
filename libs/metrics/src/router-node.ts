import { type Instruments } from './instruments';

/** The route through which a node received a row. */
export type IngestSource = 'observations' | 'litellm' | 'traces' | 'logs' | 'scores';

/** Request counts by how the task was determined. */
export type TasksByOrigin = Readonly<Record<'given' | 'found' | 'default', number>>;

/** The numbers of observations at a node. */
export interface ObservationCounts {
  /** Waiting observations, by whether the catalogue lists their keys. They are `unknown` until a catalogue is known. */
  readonly waiting: { readonly listed?: number; readonly unlisted?: number; readonly unknown?: number };
  /** Observations in rounds whose outcome is not known yet. */
  readonly taken: number;
  /** Observations dropped since the start, because the catalogue lacks their key or because they expired. */
  readonly dropped: { readonly unlisted: number; readonly expired: number };
}

/** The label for any key outside the public catalogue. */
const UNLISTED = 'unlisted';

export function ingestMetrics(instruments: Instruments) {
  const rows = instruments.counter('router_ingest_rows_total', 'Rows reported by the gateway, by source and outcome', [
    'source',
    'outcome',
    'reason',
  ]);
  const tasks = instruments.counter(
    'router_tasks_total',
    'Reported requests by the origin of their task: named in the request (given), detected from its text (found), ' +
      'or neither (default)',
    ['origin'],
  );
  const waiting = instruments.gauge(
    'router_observations_waiting',
    'Observations waiting for a round, by whether the catalogue lists their model and task',
    ['catalogue'],
  );
  const taken = instruments.gauge('router_observations_taken', 'Observations in rounds whose outcome is not known yet');
  const lost = instruments.counter(
    'router_observations_dropped_total',
    'Observations dropped because the catalogue lacks their model-task pairs (unlisted), or because no round ' +
      "used them in time (expired). Excludes requests from before the node's first period",
    ['reason'],
  );
  const clipped = instruments.counter(
    'router_values_clipped_total',
    'Observed values above the bound of their field, by field and model-task pair',
    ['field', 'key'],
  );
  const dropped = instruments.counter(
    'router_values_dropped_total',
    'Unusable observed values, by field and model-task pair',
    ['field', 'key'],
  );
  const signals = instruments.counter(
    'router_signals_total',
    'Precomputed signals by outcome (accepted, retry or rejected), with the error code of a rejection',
    ['outcome', 'reason'],
  );
  const signalWarnings = instruments.gauge(
    'router_signal_warnings',
    "1 for each warning about precomputed signals in the node's status",
    ['code'],
  );
  const excluded = instruments.gauge(
    'router_rounds_excluded',
    'Rounds among the last 28 published that left this node out while it was running',
  );
  const overdue = instruments.gauge(
    'router_result_overdue',
    "1 while the fleet's next result is overdue, and 0 otherwise",
    ['cluster'],
  );
  const maxAge = instruments.gauge(
    'router_result_max_age_seconds',
    "The age up to which the fleet's schedule explains the latest result, from 3 to 13 days",
    ['cluster'],
  );
  const mismatched = instruments.gauge(
    'router_names_mismatched',
    '1 while no request matches the catalogue or a name nearly matches, unless names_stopped_matching explains it, and 0 otherwise',
  );
  // The node class never measures these, so they are absent until they are set.
  for (const gauge of [taken, excluded, mismatched]) gauge.remove();
  return {
    resultOverdue: (cluster: string, isOverdue: boolean) => overdue.set({ cluster }, Number(isOverdue)),
    resultMaxAge: (cluster: string, seconds: number) => maxAge.set({ cluster }, seconds),
    namesMismatched: (isMismatched: boolean) => mismatched.set(Number(isMismatched)),
    roundsExcluded: (count: number) => excluded.set(count),
    signalReceived: (outcome: 'accepted' | 'retry' | 'rejected', reason: string = '') =>
      signals.inc({ outcome, reason }),
    signalWarnings: (codes: readonly string[]) => {
      signalWarnings.reset();
      for (const code of codes) signalWarnings.set({ code }, 1);
    },
    /** @param reason the reason for a skip, the problem code of a rejection, or empty for accepted rows */
    rowsTaken: (source: IngestSource, outcome: 'accepted' | 'skipped' | 'rejected', reason: string, count: number) =>
      rows.inc({ source, outcome, reason }, count),
    tasksKnown: (byOrigin: TasksByOrigin) => {
      for (const [origin, count] of Object.entries(byOrigin)) tasks.inc({ origin }, count);
    },
    observationsHeld: (counts: ObservationCounts) => {
      waiting.reset();
      for (const [catalogue, count] of Object.entries(counts.waiting)) waiting.set({ catalogue }, count);
      taken.set(counts.taken);
      lost.reset();
      for (const [reason, count] of Object.entries(counts.dropped)) lost.inc({ reason }, count);
    },
    /** @param key a key of the public catalogue, or undefined for any other key */
    valuesClipped: (field: string, key: string = UNLISTED, count: number) => clipped.inc({ field, key }, count),
    valuesDropped: (field: string, key: string = UNLISTED, count: number) => dropped.inc({ field, key }, count),
  };
}

/**
 * Creates the metrics for a node's contact with its coordinator, and for conditions that need the operator's attention.
 */
export function contactMetrics(instruments: Instruments) {
  const notHonoured = instruments.clusterCounter(
    'secure_agg_receipts_not_honoured_total',
    'Rounds that were decided without a contribution that the coordinator had acknowledged',
  );
  const reachable = instruments.gauge(
    'secure_agg_coordinator_reachable',
    '1 if the coordinator responded to the last request, even with an error, and 0 otherwise',
  );
  const offset = instruments.gauge(
    'secure_agg_clock_offset_seconds',
    "Seconds by which the clock of the coordinator, or of a proxy that sets the Date header, is ahead of this node's " +
      'clock; accurate to about a second',
  );
  const well = instruments.gauge(
    'router_node_well',
    "1 if the verdict of the node's status is well, and 0 if it is degraded or broken; at most 10 seconds old",
  );
  well.remove();
  reachable.remove();
  offset.remove();
  return {
    nodeWell: (isWell: boolean) => well.set(Number(isWell)),
    receiptNotHonoured: (cluster: string) => notHonoured.inc({ cluster }),
    /** @param offsetSeconds undefined until the coordinator has responded */
    coordinatorContact: (isReachable: boolean, offsetSeconds: number | undefined) => {
      reachable.set(Number(isReachable));
      if (offsetSeconds !== undefined) offset.set(offsetSeconds);
    },
  };
}
