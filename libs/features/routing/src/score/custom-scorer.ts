/**
 * Scores a request that sets `weights`, `worth` or an exploration mode. Unlike in the utility scorer, a candidate needs
 * no margin to precede the default model: any higher score is enough.
 */
import { type Random, rank, rankRequestSchema } from '@secagg/priors';
import { sampleNormal } from '@secagg/priors/internal/prior';
import { type QualityBelief } from '@secagg/priors/internal/trial/quality-beliefs';
import { joinKey } from '@secagg/schema/internal/signal/key';
import { type ParsedRequest } from '../schemas';
import { type Assessment, canUseUtility, isModelScored, orderByScore, type Scores } from './assessment';

/** The default weights, with which a candidate's score is its success rate. */
const SUCCESS_ONLY = rankRequestSchema.shape.weights.parse(undefined);

/** Returns true if the request defines its own formula for the score. */
export const hasCustomScore = ({ weights, worth }: ParsedRequest): boolean =>
  weights !== undefined || worth !== undefined;

/**
 * Orders the candidates by the request's own formula. If the request sets only an exploration mode, they are ordered by
 * utility if possible, and otherwise by success rate.
 * @param assessments the estimates, in the order of the request's candidates. Their entries are updated in place.
 * @param costWeight multiplies the costs in a utility. It does not affect a request's own formula.
 */
export function scoreAsRequested(
  request: ParsedRequest,
  assessments: readonly Assessment[],
  random: Random,
  costWeight = 1,
): Scores {
  assignRequestedScores(request, assessments, random);

  const usesUtility = !hasCustomScore(request) && canUseUtility(request, assessments);
  const getQuality = (belief: QualityBelief): number => exploreQuality(belief, request, random);
  const utility = usesUtility ? { costWeight, getQuality } : undefined;
  if (assessments.some(hasEvidence)) return orderByScore(request, assessments, utility, hasHigherScore);

  // Without evidence about any candidate, a higher score does not justify leaving the default model.
  const scores = orderByScore(request, assessments, utility, () => false);
  return { ...scores, isDefault: scores.ranking[0].model === request.default_model };
}

/** Sets each entry's score, and replaces its estimates with the explored values from which the score was computed. */
function assignRequestedScores(request: ParsedRequest, assessments: readonly Assessment[], random: Random): void {
  const { task, candidates, weights = SUCCESS_ONLY, worth, exploration, deviations } = request;
  const priors = new Map(assessments.map(({ entry, prior }) => [joinKey(entry.model, task), prior]));
  const { ranking } = rank(priors, { task, candidates, weights, worth, exploration, deviations }, random);
  for (const ranked of ranking) {
    const { entry } = assessments[candidates.indexOf(ranked.model)];
    Object.assign(entry, ranked);
  }
}

/** Returns a random draw from the belief for Thompson sampling, and otherwise the belief's upper confidence bound. */
function exploreQuality({ mean, sd }: QualityBelief, request: ParsedRequest, random: Random): number {
  const deviations = request.exploration === 'thompson' ? sampleNormal(random) : request.deviations;
  return mean + sd * deviations;
}

const hasEvidence = ({ entry, prior }: Assessment): boolean => entry.state !== 'no_evidence' || isModelScored(prior);

const hasHigherScore = (candidate: Assessment, other: Assessment): boolean => candidate.entry.score > other.entry.score;
