/**
 * The metrics and reported values that the services use, such as `createParentMetrics` and `IngestSource`.
 *
 * This list is frozen. Releases have exported every name in it, so none can be removed. A new public name belongs in
 * `index.ts`, and a new name for Secagg's own projects in `internal.ts`.
 */

// The metrics of each service.
export { createParentMetrics, type ParentMetrics } from './create-metrics';

// Values reported about rounds and committees.
export { type BudgetFigures, type RoundWait } from './rounds';
export { type CommitteeFigures } from './fleet';

// Values reported about a node's ingestion, routing and estimates.
export { type IngestSource } from './router-node';
export { type RoutingSnapshot } from './routing';
export { type RoutingUsageSnapshot } from './routing-usage';
export { type PairEstimates } from './pair-estimates';
