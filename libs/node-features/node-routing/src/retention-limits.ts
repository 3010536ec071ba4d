/** Fixed limits on what routing retains. The soak test injects smaller values. */

/** The unit in which retention periods are measured. */
export { HOUR_MS } from '@secagg/schema/internal/time-units';

/** The number of rounds for which the node stores its own part. It exceeds the number of stored results. */
export const MAX_PARTS = 512;
