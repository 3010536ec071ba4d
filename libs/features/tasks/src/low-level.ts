/**
 * The part of the classifier that the node's parser of reports uses.
 *
 * This list is frozen. Releases have exported every name in it, so none can be removed. A new public name belongs in
 * `index.ts`, and a new name for Secagg's own projects in `internal.ts`.
 */

// The classifier's labels and tasks.
export { SAFE_TASKS } from './find-task';
