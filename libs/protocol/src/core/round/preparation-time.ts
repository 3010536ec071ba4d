/** The time that a router allows for preparing a contribution (docs/design/protocol.md, "The slot"). */

/** These allowances are ten times the cost on an idle machine, so that a busy machine is still on time. */
export const PREPARATION_MS = {
  perRequest: 0.2,
  perCoordinate: 0.01,
  perProvenCoordinate: 0.25,
  /**
   * A vector round has no allowance for requests to absorb a cold start. After a start, 100,000 elements take about
   * 450 ms instead of 60 ms, because the noise sampler has not been compiled yet.
   */
  perVectorElement: 0.03,
} as const;
