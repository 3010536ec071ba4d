import { type Instruments } from './instruments';

const GAUGES = [
  ['total_samples', 'router_fleet_requests', 'Counted requests, which are limited per router,'],
  ['success_rate', 'router_fleet_success_ratio', 'Success rate'],
  ['quality_score', 'router_fleet_quality', 'Mean quality score'],
  ['latency_p50', 'router_fleet_latency_median_seconds', 'Median latency'],
  ['latency_p95', 'router_fleet_latency_p95_seconds', '95th percentile of latency'],
  ['avg_latency', 'router_fleet_latency_mean_seconds', 'Mean latency'],
  ['cost_efficiency', 'router_fleet_cost_usd_per_token', 'Cost per token, as a mean over requests,'],
  ['speed_p50', 'router_fleet_speed_median_tokens_per_second', 'Median output tokens per second'],
] as const;

/** Each pair has up to 25 series. */
const MAX_PAIRS = 250;

/** A published model–task pair. */
export interface ResultPair {
  readonly model: string;
  readonly task: string;
  readonly requests: number;
  /** Returns a value with its 95% interval. `high` is Infinity if only a lower bound is known. */
  readonly read: (
    quantity: (typeof GAUGES)[number][0],
  ) => { value: number; low: number; high: number; isWithheld?: boolean; unlimited?: number } | undefined;
}

export function fleetResultMetrics(instruments: Instruments): {
  /** Replaces all series of the previous result. */
  fleetResult: (cluster: string, pairs: readonly ResultPair[]) => void;
  fleetResultAge: (cluster: string, seconds: number) => void;
} {
  const gauges = GAUGES.map(([quantity, name, subject]) => ({
    quantity,
    gauge: instruments.gauge(name, `${subject} in the fleet's verified result`, [
      'cluster',
      'model',
      'task',
      'estimate',
    ]),
  }));
  const omitted = instruments.gauge(
    'router_fleet_pairs_omitted',
    `Published model-task pairs that have no series, because only the ${MAX_PAIRS} busiest are exported`,
    ['cluster'],
  );
  const age = instruments.gauge('router_fleet_result_age_seconds', "Age of the fleet's verified result", ['cluster']);
  return {
    fleetResult(cluster, pairs) {
      const busiest = [...pairs].sort((a, b) => b.requests - a.requests).slice(0, MAX_PAIRS);
      omitted.set({ cluster }, pairs.length - busiest.length);
      for (const { quantity, gauge } of gauges) {
        gauge.reset();
        for (const { model, task, read } of busiest) {
          const shown = read(quantity);
          if (!shown || shown.isWithheld) continue;
          const estimates = shown.high === Infinity ? (['low'] as const) : (['value', 'low', 'high'] as const);
          for (const estimate of estimates) gauge.set({ cluster, model, task, estimate }, shown[estimate]);
          if (shown.unlimited) gauge.set({ cluster, model, task, estimate: 'unlimited' }, shown.unlimited);
        }
      }
    },
    fleetResultAge: (cluster, seconds) => age.set({ cluster }, Math.max(0, seconds)),
  };
}
