export * from './create-metrics';
export { type BudgetFigures, type RoundWait, roundWaits } from './rounds';
export { type ApplicationRegistry } from './share-metrics';
export { type IngestSource } from './router-node';
export { type RoutingSnapshot } from './routing';
export { type RoutingUsageSnapshot } from './routing-usage';
export { type CommitteeFigures } from './fleet';
