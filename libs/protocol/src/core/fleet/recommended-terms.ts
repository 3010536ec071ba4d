/**
 * Defines the recommended fleet (docs/reference/fleet.md, "The recommended fleet"). `secagg fleet init`, the aggregator
 * classes and the test harnesses all derive their terms here. Every explicit choice is retained, and the other terms
 * follow from it. The functions do not validate the choices, because `signPolicy` rejects a fleet that is not viable.
 */
import {
  chooseRequestsPerPair,
  DEFAULT_MEASURES,
  DEFAULT_ROUND_PLAN,
  LAYOUT_V2_ROUND_VERSION,
  PAIRS_ROUND_VERSION,
  SCORES_PER_PAIR,
  SIGNED_MEASURES,
  SIGNED_ROUND_VERSION,
  type SignedLayout,
} from '@secagg/schema/internal';
import { getPeriodQuorum } from '../round/periods';

/** How many organisations own a fleet's routers. */
export type Owners = 'one' | 'several';

/** The number of honest routers in the smallest round, unless the operator sets the minimum. */
export const HONEST_BY_DEFAULT = 3;
/** By default, a node declines a round that relies on the noise of fewer routers. */
export const MIN_HONEST = 2;

/** The terms assume this many routers if the operator has not stated their number. */
export const ASSUMED_ROUTERS = 6;

const DEFAULT_THRESHOLD = 2;
/** With two routers per pair, each could subtract its own values to learn the other's. */
const MIN_ROUTERS_PER_PAIR = 3;
/** A fleet with at least this many nodes and seats tolerates a second corrupt committee member. */
const LARGE_FLEET = { nodes: 20, seats: 7, threshold: 3 };
const BUDGET = { epsilon: 8, days: 30 };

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
  /** Defaults to `requests`. */
  readonly input?: SignedLayout['input'];
  readonly requestsPerPair?: number;
  readonly proofs?: boolean;
  /** The number of model–task pairs, on which the default limit for one owner depends. Defaults to 1. */
  readonly pairs?: number;
  /** Defaults to true. `fitsQuotas` decides whether the pairs and their limit allow them. */
  readonly quotas?: boolean;
  readonly epsilon?: number;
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

export interface RecommendedTerms extends RecommendedQuorum {
  readonly committee: { readonly size: number; readonly threshold: number };
  /** Includes speed if the routers report requests. */
  readonly measures: readonly string[];
  /** The options of `createSignedLayout` for signed pairs, apart from their names. */
  readonly pairs: {
    readonly maxRequests: number;
    readonly proofs: boolean;
    readonly quotas: boolean;
    readonly maxScores?: number;
  };
  /**
   * The minimum of routers per pair, or undefined if the fleet has none. `planPairMinimum` derives its cap, and reports
   * whether the noise and the limit per pair allow it.
   */
  readonly routersPerPair: number | undefined;
  /** The planned and maximum privacy cost of one round. */
  readonly epsilon: number;
  /** The limit on the total cost of all rounds in a sliding window. */
  readonly budget: { readonly epsilon: number; readonly days: number };
  /** The fields of the fleet's policy that signed pairs, the measures and private results need. */
  readonly policy: { protocol_versions: number[]; readers: 'members' };
}

/**
 * Returns a committee of 3t-2 members, which tolerates t-1 absent ones. With fewer candidates, it shrinks to 2t-1
 * members, so its size can still exceed the number of candidates.
 */
export function recommendCommittee(choices: FleetChoices): RecommendedTerms['committee'] {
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

/**
 * Returns the minimum of routers per pair that tolerates the corrupt committee members, which are routers too. Returns
 * undefined if the fleet needs no minimum or cannot have one.
 */
export function recommendRoutersPerPair(choices: FleetChoices): number | undefined {
  const { owners, nodes, proofs = true } = choices;
  const routers = Math.max(MIN_ROUTERS_PER_PAIR, recommendCommittee(choices).threshold + 1);
  return owners === 'several' && proofs && nodes >= routers ? routers : undefined;
}

/** Returns the terms that `owners` selects. */
export function recommendTerms(choices: FleetChoices & { readonly owners: Owners }): RecommendedTerms {
  const { owners, pairs = 1, proofs = true, quotas = true } = choices;
  const { requestsPerPair = chooseRequestsPerPair(owners, pairs, quotas) } = choices;
  const hasSpeed = choices.input !== 'signals';
  const limitsScores = owners === 'several' && choices.input !== 'signals';
  const versions = [1, SIGNED_ROUND_VERSION, PAIRS_ROUND_VERSION, ...(hasSpeed ? [LAYOUT_V2_ROUND_VERSION] : [])];
  return {
    committee: recommendCommittee(choices),
    ...recommendQuorum(choices),
    measures: hasSpeed ? SIGNED_MEASURES : DEFAULT_MEASURES,
    pairs: { maxRequests: requestsPerPair, proofs, quotas, ...(limitsScores && { maxScores: SCORES_PER_PAIR }) },
    routersPerPair: recommendRoutersPerPair(choices),
    epsilon: choices.epsilon ?? DEFAULT_ROUND_PLAN.epsilon,
    budget: { ...BUDGET },
    policy: { protocol_versions: versions, readers: 'members' },
  };
}
