/**
 * Sizes the committee and the quorum of the recommended fleet (docs/reference/fleet.md, "Defaults for named nodes").
 * Every explicit choice is retained, and the other values follow from it. The functions do not validate the choices,
 * because `signPolicy` rejects a fleet that is not viable.
 */
import { getPeriodQuorum } from '../round/periods';

/** How many organisations own a fleet's routers. */
export type Owners = 'one' | 'several';
export const DEFAULT_OWNERS: Owners = 'several';

/** The number of honest routers in the smallest round, unless the operator sets the minimum. */
const HONEST_BY_DEFAULT = 3;
/** By default, a node declines a round that relies on the noise of fewer routers. */
export const MIN_HONEST = 2;

/** The terms assume this many routers if the operator has not stated their number. */
export const ASSUMED_ROUTERS = 6;

const DEFAULT_THRESHOLD = 2;
/** A fleet with at least this many nodes and seats tolerates a second corrupt committee member. */
const LARGE_FLEET = { nodes: 20, seats: 7, threshold: 3 };

/** The operator's explicit choices. Every omitted value gets its recommendation. */
export interface FleetChoices {
  /** Without owners, the committee and the quorum are those of a fleet without signed pairs. */
  readonly owners?: Owners;
  /** The number of routers. */
  readonly nodes: number;
  /** The number of committee candidates. By default, the first nodes are the candidates. */
  readonly candidates?: number;
  readonly committeeSize?: number;
  readonly threshold?: number;
  /** The number of corrupt candidates that may be routers of the cluster. Defaults to the threshold minus one. */
  readonly corruptCandidates?: number;
  /** The number of routers that are assumed to collude, in addition to the corrupt candidates. */
  readonly otherColluders?: number;
  readonly minParticipants?: number | 'all';
  /** Whether rounds have periods, which require three quarters of the routers. Defaults to true. */
  readonly periods?: boolean;
}

export interface RecommendedQuorum {
  readonly otherColluders: number;
  /** All routers whose noise does not count, including the corrupt candidates. */
  readonly colluders: number;
  /** The minimum of a round before periods raise it. It remains the lower bound if the fleet shrinks. */
  readonly baseMinimum: number;
  /** The minimum of a round that the policy signs. */
  readonly minParticipants: number;
}

/**
 * Returns a committee of 3t-2 members, which tolerates t-1 absent ones. With fewer candidates, it shrinks to 2t-1
 * members, so its size can still exceed the number of candidates.
 */
export function recommendCommittee(choices: FleetChoices): { readonly size: number; readonly threshold: number } {
  const { owners, nodes, candidates = nodes, committeeSize } = choices;
  const isLarge = owners && nodes >= LARGE_FLEET.nodes && (committeeSize ?? candidates) >= LARGE_FLEET.seats;
  const { threshold = isLarge ? LARGE_FLEET.threshold : DEFAULT_THRESHOLD } = choices;
  return { size: committeeSize ?? Math.max(2 * threshold - 1, Math.min(3 * threshold - 2, candidates)), threshold };
}

/** Returns a quorum with which the fleet survives the loss of one node, if it has enough nodes for that. */
export function recommendQuorum(choices: FleetChoices): RecommendedQuorum {
  const { nodes, periods = true, corruptCandidates = recommendCommittee(choices).threshold - 1 } = choices;
  const survivors = nodes - 1;
  const { otherColluders = survivors > corruptCandidates + MIN_HONEST ? 1 : 0 } = choices;
  const colluders = corruptCandidates + otherColluders;
  const honest = Math.max(MIN_HONEST, Math.min(HONEST_BY_DEFAULT, survivors - colluders));
  const { minParticipants: chosen = colluders + honest } = choices;
  const baseMinimum = chosen === 'all' ? colluders + MIN_HONEST : chosen;
  const minParticipants = periods ? applyPeriodQuorum(chosen, nodes, colluders) : baseMinimum;
  return { otherColluders, colluders, baseMinimum, minParticipants };
}

/** Returns the minimum that a cluster with periods signs, given the minimum that its operator chose. */
export const applyPeriodQuorum = (chosen: number | 'all', routers: number, colluders: number): number =>
  chosen === 'all'
    ? Math.max(routers, colluders + MIN_HONEST)
    : Math.max(chosen, getPeriodQuorum(routers), colluders + 1);
