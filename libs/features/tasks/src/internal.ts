/** Exports for Secagg's own projects. They are not public, and may change in any release. */
export { type Label, LABELS, SAFE_TASKS } from './find-task';
export { FEATURE_BITS, featuresOf, type StoredWeights } from './weights';
