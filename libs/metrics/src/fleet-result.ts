import { type KeyDetails } from '@secagg/schema';
import { type DisplayedValue } from '@secagg/schema/internal/layout/displayed-values';
import { type DisplayedQuantity, QUANTITIES } from '@secagg/schema/internal/signal/quantities';
import { type Instruments } from './instruments';

/** Each pair has three series for each quantity, and up to two plain means and two spans. */
const MAX_PAIRS = 250;

/** A published model–task pair. */
export interface ResultPair {
  readonly model: string;
  readonly task: string;
  readonly requests: number;
  readonly spans?: KeyDetails['spans'];
  readonly read: (quantity: DisplayedQuantity) => DisplayedValue | undefined;
}

/** Returns the samples of an estimate, by the value of the label `estimate`. */
function listSamples({ value, low, high, unlimited, is_range: isRange }: DisplayedValue): Record<string, number> {
  if (isRange) return { low, high, unlimited: value };
  return { ...(high === Infinity ? { low } : { value, low, high }), ...(unlimited && { unlimited }) };
}

export function fleetResultMetrics(instruments: Instruments): {
  /** Replaces all series of the previous result. */
  fleetResult: (cluster: string, pairs: readonly ResultPair[]) => void;
  fleetResultAge: (cluster: string, seconds: number) => void;
} {
  const gauges = QUANTITIES.map(({ name: quantity, gauge: { name, subject } }) => ({
    quantity,
    gauge: instruments.gauge(name, `${subject} in the fleet's verified result`, [
      'cluster',
      'model',
      'task',
      'estimate',
    ]),
  }));
  const spanLength = instruments.gauge(
    'router_fleet_span_seconds',
    "Time that a pair's scores or requests cover in the fleet's verified result",
    ['cluster', 'model', 'task', 'of'],
  );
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
      spanLength.reset();
      for (const { model, task, spans = {} } of busiest)
        for (const [of, { from, to }] of Object.entries(spans))
          spanLength.set({ cluster, model, task, of }, (Date.parse(to) - Date.parse(from)) / 1000);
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
