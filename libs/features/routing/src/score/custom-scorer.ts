/** Scores a request that sets `weights`, `worth` or an exploration mode. The default model has no margin here. */
import { type Random, rank, rankRequestSchema, sampleNormal } from '@secagg/priors';
import { type QualityBelief } from '@secagg/priors/internal';
import { joinKey } from '@secagg/schema';
import { type ParsedRequest } from '../schemas';
import { type Assessment, canUseUtility, isModelScored, orderByScore, type Scores } from './assessment';

const SUCCESS_ONLY = rankRequestSchema.shape.weights.parse(undefined);

export const hasCustomScore = ({ weights, worth }: ParsedRequest): boolean =>
  weights !== undefined || worth !== undefined;

export function scoreAsRequested(request: ParsedRequest, all: Assessment[], random: Random, costWeight = 1): Scores {
  const { task, candidates, weights = SUCCESS_ONLY, worth, exploration, deviations } = request;
  const priors = new Map(all.map(({ entry, prior }) => [joinKey(entry.model, task), prior]));
  for (const ranked of rank(priors, { task, candidates, weights, worth, exploration, deviations }, random).ranking)
    Object.assign(all[candidates.indexOf(ranked.model)].entry, ranked);

  const getQuality = ({ mean, sd }: QualityBelief): number =>
    mean + sd * (exploration === 'thompson' ? sampleNormal(random) : deviations);
  const utility = !hasCustomScore(request) && canUseUtility(request, all) ? { costWeight, getQuality } : undefined;
  const isUnknown = all.every(({ entry, prior }) => entry.state === 'no_evidence' && !isModelScored(prior));
  const scores = orderByScore(request, all, utility, (a, b) => !isUnknown && a.entry.score > b.entry.score);
  scores.isDefault ||= isUnknown && scores.ranking[0].model === request.default_model;
  return scores;
}
