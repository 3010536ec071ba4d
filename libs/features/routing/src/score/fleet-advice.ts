/**
 * Decides which of the fleet's estimates a ranking may use (docs/features/routing.md, "Fleet advice").
 *
 * The node needs a veto because the other defences leave gaps. Proofs hardly protect scarce scores, and the
 * fleet's weight misses a fleet that is truthful about most models.
 */
import { type Estimates, type Prior } from '@secagg/priors';
import { contradicts, MIN_OWN_EVIDENCE } from '@secagg/priors/internal/own-estimates';
import { type FleetAdvice } from '../schemas';
import { type Assessment, computeUtility } from './assessment';

/** By its own scores, the node accepts a loss of at most this many standard deviations. */
const MAX_DEFICIT = 0.5;

export const getOwnEstimates = (prior: Prior | undefined): Estimates | undefined => prior?.own ?? prior;

export interface AdviceUse {
  readonly advice: FleetAdvice;
  /** True if the fleet's failures, latencies and costs must not count even while the node has too few of its own. */
  readonly isProtected: boolean;
  /** True if the request defines its own score, to which the veto does not apply. */
  readonly isCustom: boolean;
}

/** Returns the estimates from which the fleet's proposal is computed. */
export function getAdvisedEstimates(prior: Prior | undefined, use: AdviceUse): Estimates | undefined {
  if (!prior?.own) return prior;
  const { own } = prior;
  const isKnown = prior.own_requests >= MIN_OWN_EVIDENCE;
  if (use.advice === 'follow') return isKnown && isContradicted(prior, own) ? combine(own, prior) : prior;
  return combine(isKnown || use.isProtected ? own : prior, use.isCustom ? own : prior);
}

function combine(calls: Estimates, scores: Estimates): Estimates {
  if (calls === scores) return calls;
  const { state, success, draw, latency_s, cost_usd_per_token, output_tokens, mass } = calls;
  const { quality, scores: count, model_unscored } = scores;
  return {
    state,
    success,
    draw,
    latency_s,
    cost_usd_per_token,
    output_tokens,
    mass,
    quality,
    scores: count,
    model_unscored,
  };
}

const isContradicted = (prior: Estimates, own: Estimates): boolean =>
  contradicts(prior, own, 'success') || contradicts(prior, own, 'cost') || contradicts(prior, own, 'latency');

/** Returns whether the node's own scores reject the fleet's proposal in favour of their own choice. */
export function isVetoed(proposal: Assessment, choice: Assessment, costWeight = 1): boolean {
  if ((proposal.prior?.scores ?? 0) < MIN_OWN_EVIDENCE) return true;
  const proposed = computeUtility(proposal, proposal.quality.mean, costWeight);
  const chosen = computeUtility(choice, choice.quality.mean, costWeight);
  return chosen - proposed > MAX_DEFICIT * Math.hypot(proposal.quality.sd, choice.quality.sd);
}
