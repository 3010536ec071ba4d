import { type Instruments } from './instruments';

const GAUGES = [
  ['total_samples', 'router_fleet_requests', 'Counted requests, which are limited per router,'],
  ['success_rate', 'router_fleet_success_ratio', 'Success rate'],
  ['quality_score', 'router_fleet_quality', 'Mean quality score'],
  ['latency_p50', 'router_fleet_latency_median_seconds', 'Median latency'],
  ['latency_p95', 'router_fleet_latency_p95_seconds', '95th percentile of latency'],
  [
    'avg_latency',
    'router_fleet_latency_mean_seconds',
    'Mean latency, which is capped at eight medians unless the routers send signals,',
  ],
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
  readonly read: (quantity: (typeof GAUGES)[number][0]) => Estimate | undefined;
}

/** A value with its 95% interval. */
interface Estimate {
  readonly value: number;
  readonly low: number;
  /** Infinity if only a lower bound is known. */
  readonly high: number;
  readonly isWithheld?: boolean;
  /** The plain mean, if the cap lowers a mean latency. */
  readonly unlimited?: number;
  /** Whether a cost is known only as a range. `value` is then the plain mean. */
  readonly is_range?: boolean;
}

/** Returns the samples of an estimate, by the value of the label `estimate`. */
function listSamples({ value, low, high, unlimited, is_range: isRange }: Estimate): Record<string, number> {
  if (isRange) return { low, high, unlimited: value };
  return { ...(high === Infinity ? { low } : { value, low, high }), ...(unlimited && { unlimited }) };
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
          for (const [estimate, value] of Object.entries(listSamples(shown)))
            gauge.set({ cluster, model, task, estimate }, value);
        }
      }
    },
    fleetResultAge: (cluster, seconds) => age.set({ cluster }, Math.max(0, seconds)),
  };
}
