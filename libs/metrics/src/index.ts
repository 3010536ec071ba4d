export { type CoordinatorMetrics, createMetrics, type MetricsOptions, type RouterNodeMetrics } from './create-metrics';
export { type ApplicationRegistry } from './share-metrics';

// @internal Earlier releases exported the names below, so they stay importable. Add new ones to internal.ts instead.
export { coordinatorMetrics, createParentMetrics, type ParentMetrics, routerNodeMetrics } from './create-metrics';
export { type BudgetFigures, type RoundWait, roundWaits } from './rounds';
export { type IngestSource } from './router-node';
export { type RoutingSnapshot } from './routing';
export { type PairEstimates } from './pair-estimates';
export { type RoutingUsageSnapshot } from './routing-usage';
export { type CommitteeFigures } from './fleet';
