export { type CoordinatorMetrics, createMetrics, type MetricsOptions, type RouterNodeMetrics } from './create-metrics';
export { type ApplicationRegistry } from './share-metrics';

// @internal The exports below serve Secagg's own packages. They stay importable, but the API reference omits them.
export * from './create-metrics';
export { type BudgetFigures, type RoundWait, roundWaits } from './rounds';
export { type IngestSource } from './router-node';
export { type RoutingSnapshot } from './routing';
export { type PairEstimates } from './pair-estimates';
export { type RoutingUsageSnapshot } from './routing-usage';
export { type CommitteeFigures } from './fleet';
