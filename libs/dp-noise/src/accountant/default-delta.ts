/** The default delta in the form that round plans and messages use. */
export const DEFAULT_DELTA_INVERSE = 1_000_000;

/** The delta at which an epsilon is interpreted and reported, unless an option or a setting selects another. */
export const DEFAULT_DELTA = 1 / DEFAULT_DELTA_INVERSE;
