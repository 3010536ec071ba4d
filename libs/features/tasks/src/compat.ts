/**
 * Names that earlier releases exported, and that no other app or library of Secagg imports. This library may still use
 * them itself, and tests and tools may import them.
 *
 * This list is frozen: do not add or delete a name. If the product needs one again, move it to `low-level.ts`.
 */

// The classifier's labels and tasks.
export { type Label, LABELS } from './find-task';

// The classifier's features and weights.
export { FEATURE_BITS, featuresOf, type StoredWeights } from './weights';
