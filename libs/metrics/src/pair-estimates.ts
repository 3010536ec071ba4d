import { type Instruments } from './instruments';

interface Estimate {
  readonly mean: number;
  readonly standard_deviation: number;
}

/** A node's estimates for one model–task pair of the public catalogue. Unknown values are null. */
export interface PairEstimates {
  readonly model: string;
  readonly task: string;
  readonly quality: Estimate | null;
  readonly success: Estimate;
  readonly latency_s: Estimate | null;
  readonly cost_usd_per_token: Estimate | null;
  /** The measures whose estimates use only the gateway's own requests, because these contradict the fleet's. */
  readonly own_measures?: readonly string[] | undefined;
}

export function pairEstimateMetrics(instruments: Instruments) {
  const createGauge = (name: string, quantity: string) =>
    instruments.gauge(name, `Estimated ${quantity} of a model at a task: the mean, and its standard deviation (sd)`, [
      'model',
      'task',
      'estimate',
    ]);
  const gauges = [
    ['quality', createGauge('router_model_quality', 'quality score')],
    ['success', createGauge('router_model_success_ratio', 'success rate')],
    ['latency_s', createGauge('router_model_latency_seconds', 'latency')],
    ['cost_usd_per_token', createGauge('router_model_cost_usd_per_token', 'cost per token')],
  ] as const;
  const ownOnly = instruments.gauge(
    'router_model_own_estimate',
    "1 for each estimate that uses only the gateway's own requests, because they contradict the fleet's",
    ['model', 'task', 'measure'],
  );
  return {
    /** Replaces all series. The caller must limit the number of pairs. */
    pairEstimates: (pairs: readonly PairEstimates[]) => {
      ownOnly.reset();
      for (const { model, task, own_measures: measures = [] } of pairs)
        for (const measure of measures) ownOnly.set({ model, task, measure }, 1);
      for (const [measure, gauge] of gauges) {
        gauge.reset();
        for (const { model, task, [measure]: value } of pairs) {
          if (!value) continue;
          gauge.set({ model, task, estimate: 'mean' }, value.mean);
          gauge.set({ model, task, estimate: 'sd' }, value.standard_deviation);
        }
      }
    },
  };
}
