export { type CoordinatorMetrics, createMetrics, type MetricsOptions, type RouterNodeMetrics } from './create-metrics';
export { type ApplicationRegistry } from './share-metrics';

export * from './low-level';
export * from './compat';
