/**
 * Undocumented names that earlier releases exported, and that must therefore stay importable. This list is frozen: add
 * a public name to `index.ts`, and a name for Secagg's own projects to `internal.ts`.
 */
export { type Label, LABELS, SAFE_TASKS } from './find-task';
export { FEATURE_BITS, featuresOf, type StoredWeights } from './weights';
