/** Orders the candidates of a request by preference, regardless of affinity and health. */
import { type Estimates, type Prior, type Random } from '@secagg/priors';
import { sampleNormal } from '@secagg/priors/internal/prior';
import { findListPrice } from '@secagg/priors/internal/trial/list-costs';
import { type CandidateCost, type Forecast, forecastFromPrior } from '../cost/cost';
import { type FleetAdvice, type ParsedRequest, type RouteEntry } from '../schemas';
import { assess, isModelScored, type Scores } from './assessment';
import { hasCustomScore, scoreAsRequested } from './custom-scorer';
import { getAdvisedEstimates, getOwnEstimates, isVetoed } from './fleet-advice';
import { scoreByUtility } from './utility-scorer';

/**
 * With `verify`, the fleet proposes the first candidate, and the node's own scores decide everything else.
 * @param costWeight is given under a spending ceiling. It multiplies the costs, except in the entries' `score`.
 * @param mustSave true under a ceiling below 1
 */
export function scoreWithAdvice(
  request: ParsedRequest,
  findPrior: (model: string) => Prior | undefined,
  random: Random,
  advice: FleetAdvice = 'follow',
  learned?: readonly Forecast[],
  costWeight?: number,
  mustSave = false,
): Scores {
  const { candidates } = request;
  const priors = candidates.map(findPrior);
  const forecasts =
    learned ?? candidates.map((model, i) => forecastFromPrior(findListPrice(request, model), priors[i]));
  const isCustom = hasCustomScore(request);
  const usesScores = !isCustom && priors.some(isModelScored);
  const estimates = priors.map((prior, i) =>
    getAdvisedEstimates(prior, {
      advice,
      isCustom,
      isProtected: usesScores || candidates[i] === request.default_model,
    }),
  );
  const score = (used: readonly (Estimates | undefined)[]): Scores =>
    isCustom || request.exploration !== 'mean'
      ? scoreAsRequested(request, assess(request, used, forecasts), random, costWeight)
      : scoreByUtility(request, assess(request, used, forecasts), costWeight, mustSave);
  const advised = score(estimates);
  if (advice === 'follow' || !usesScores || !priors.some((prior) => prior?.own)) return advised;

  const own = score(priors.map(getOwnEstimates));
  const findOwn = (model: string) => own.assessments[candidates.indexOf(model)];
  const proposal = advised.ranking[0];
  const choice = own.ranking[0];
  own.isVetoed =
    proposal.model !== choice.model && isVetoed(findOwn(proposal.model), findOwn(choice.model), costWeight);
  if (own.isVetoed) return own;
  // The response reports the estimates that led to the choice, so the own order is applied to the advised entries.
  const toAdvised = ({ model }: RouteEntry): RouteEntry => advised.assessments[candidates.indexOf(model)].entry;
  const { listProspects } = own;
  return {
    ...advised,
    ranking: [proposal, ...own.ranking.map(toAdvised).filter((entry) => entry !== proposal)],
    listProspects: listProspects && (() => listProspects().map((own) => ({ ...own, entry: toAdvised(own.entry) }))),
    explainLoss: (loser, winner) => {
      if (winner === proposal.model) return advised.explainLoss(loser, winner);
      return findOwn(loser).entry.score > findOwn(winner).entry.score ? own.explainLoss(loser, winner) : 'own_scores';
    },
  };
}

export interface ScoredCandidates extends Pick<Scores, 'ranking' | 'isDefault' | 'listProspects'> {
  /** In the order of the request. */
  readonly costs: readonly CandidateCost[];
  /** Draws the candidates in a random order of promise. */
  readonly explore: (() => RouteEntry[]) | undefined;
}

/** Scores the candidates without a pipeline. */
export function scoreCandidates(...args: Parameters<typeof scoreWithAdvice>): ScoredCandidates {
  const [, , random] = args;
  const { ranking, isDefault, assessments, listProspects } = scoreWithAdvice(...args);
  const explore = (): RouteEntry[] =>
    (listProspects?.() ?? [])
      .map(({ entry, mean, sd }) => ({ entry, utility: mean + sd * sampleNormal(random) }))
      .sort((a, b) => b.utility - a.utility)
      .map(({ entry }) => entry);
  const costs = assessments.map(({ cost }) => cost);
  return { ranking, isDefault, costs, listProspects, explore: listProspects && explore };
}
