/**
 * Undocumented names that earlier releases exported, and that must therefore stay importable. This list is frozen: add
 * a public name to `index.ts`, and a name for Secagg's own projects to `internal.ts`.
 */
export { coordinatorMetrics, createParentMetrics, type ParentMetrics, routerNodeMetrics } from './create-metrics';
export { type BudgetFigures, type RoundWait, roundWaits } from './rounds';
export { type IngestSource } from './router-node';
export { type RoutingSnapshot } from './routing';
export { type PairEstimates } from './pair-estimates';
export { type RoutingUsageSnapshot } from './routing-usage';
export { type CommitteeFigures } from './fleet';
