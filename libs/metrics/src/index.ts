export { type CoordinatorMetrics, createMetrics, type MetricsOptions, type RouterNodeMetrics } from './create-metrics';
export { type ApplicationRegistry } from './share-metrics';

// Types that documented signatures use.
export type { CommitteeFigures } from './fleet';
export type { PairEstimates } from './pair-estimates';
export type { BudgetFigures, RoundWait } from './rounds';
export type { IngestSource } from './router-node';
export type { RoutingSnapshot } from './routing';
export type { RoutingUsageSnapshot } from './routing-usage';
