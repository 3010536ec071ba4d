/**
 * Names that earlier releases exported, and that no other app or library of Secagg imports. This library may still use
 * them itself, and tests and tools may import them.
 *
 * This list is frozen: do not add or delete a name. If the product needs one again, move it to `low-level.ts`.
 */

// The metrics of each service.
export { coordinatorMetrics, routerNodeMetrics } from './create-metrics';

// Values reported about rounds and committees.
export { roundWaits } from './rounds';
