export { findTask, type Task, TASKS } from './find-task';

// @internal The exports below serve Secagg's own packages. They stay importable, but the API reference omits them.
export * from './find-task';
export { FEATURE_BITS, featuresOf, type StoredWeights } from './weights';
