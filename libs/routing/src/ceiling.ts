/** The spending ceiling. */

/** The ceiling that `secagg join` writes into a new configuration. */
export const INITIAL_MAX_COST_RATIO = 2;
