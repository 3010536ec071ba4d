/** Exports for Secagg's own projects. They are not public, and may change in any release. */
export { createParentMetrics, type ParentMetrics } from './create-metrics';
export { roundWaits } from './rounds';
