/** The time that a router allows for preparing a contribution (docs/design/protocol.md, "The slot"). */

/** These allowances are ten times the usual cost on an idle machine, so that a busy machine is still on time. */
export const PREPARATION_MS = {
  perRequest: 0.2,
  /** With signed pairs, selection reads the whole store, so each row of its capacity counts. */
  perStoredRow: 0.05,
  /** With `scoresPerPair`, selection also decrypts the stored rows that do not count. */
  perRowForScores: 0.04,
  /** With this limit, a store of any size meets the default deadline of a 0.7.0 coordinator, which has 26 s to spare. */
  maxForStore: 20_000,
  perCoordinate: 0.01,
  perProvenCoordinate: 0.25,
  /**
   * A vector round has no allowance for requests to absorb a cold start. After a start, 100,000 elements take about
   * 450 ms instead of 60 ms, because the noise sampler has not been compiled yet.
   */
  perVectorElement: 0.03,
} as const;
