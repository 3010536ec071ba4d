import { type Instruments } from './instruments';

/** The fields of the node's status. Their names come from the public catalogue. */
export interface Differences {
  readonly below_fleet?: readonly { readonly model: string; readonly measures: readonly string[] }[];
  readonly slower_than_fleet?: readonly { readonly model: string; readonly task: string }[];
}

/** Returns a function that replaces all series. */
export function differenceMetrics(instruments: Instruments): (differences: Differences) => void {
  const below = instruments.gauge(
    'router_below_fleet',
    "1 for each model whose success rate or quality at this gateway is clearly lower than the other members'",
    ['model', 'measure'],
  );
  const slower = instruments.gauge(
    'router_slower_than_fleet',
    "1 for each model-task pair whose latency at this gateway is clearly higher than the other members'",
    ['model', 'task'],
  );
  return ({ below_fleet: models = [], slower_than_fleet: pairs = [] }) => {
    below.reset();
    slower.reset();
    for (const { model, measures } of models) for (const measure of measures) below.set({ model, measure }, 1);
    for (const { model, task } of pairs) slower.set({ model, task }, 1);
  };
}
