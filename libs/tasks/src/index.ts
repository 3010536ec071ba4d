export { findTask, type Task, TASKS } from './find-task';

// @internal Earlier releases exported the names below, so they stay importable. Add new ones to internal.ts instead.
export { type Label, LABELS, SAFE_TASKS } from './find-task';
export { FEATURE_BITS, featuresOf, type StoredWeights } from './weights';
