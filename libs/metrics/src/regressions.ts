import { type Instruments } from './instruments';

/** Further models share the label `(other)`, so that an outage in a large catalogue cannot flood Prometheus. */
const MAX_MODELS = 50;

type RegressionsByCluster = ReadonlyMap<string, readonly { readonly model: string; readonly measure: string }[]>;

/** Returns a function that replaces all series. The models come from public catalogues. */
export function regressionMetric(instruments: Instruments): (byCluster: RegressionsByCluster) => void {
  const gauge = instruments.gauge(
    'secure_agg_model_regressions',
    'Regressions in progress, according to published rounds. Absent after the model recovers',
    ['cluster', 'model', 'measure'],
  );
  return (byCluster) => {
    gauge.reset();
    for (const [cluster, regressions] of byCluster) {
      const named = new Set<string>();
      for (const { model, measure } of regressions) {
        if (named.size < MAX_MODELS) named.add(model);
        gauge.inc({ cluster, model: named.has(model) ? model : '(other)', measure });
      }
    }
  };
}
