/** Fixed limits on what routing retains. The soak test injects smaller values. */

export const HOUR_MS = 3_600_000;

/** The number of rounds for which the node stores its own part. It exceeds the number of stored results. */
export const MAX_PARTS = 512;
