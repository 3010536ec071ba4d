/** Declares the counts of what happened to the rows since startup, for the outcomes that the store does not retain. */
export const NO_ROWS = {
  /** The calls that stay out of rounds because of a call tag that the node cannot verify. */
  unverifiedTags: 0,
  /** The retries and fallbacks that stay out of rounds. */
  laterAttempts: 0,
  /** The reports that arrived more than a period late. */
  stale: 0,
  /** The accepted scores that were reported separately from their requests. */
  scores: 0,
};

export type RowCounts = typeof NO_ROWS;
