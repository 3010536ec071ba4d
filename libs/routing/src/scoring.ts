/** Orders the candidates of a request by preference, regardless of affinity and health. */
import { type Prior, type Random, rank, rankRequestSchema } from '@secagg/priors';
import { type z } from 'zod';
import { type RouteEntry, type routeRequestSchema } from './schemas';

export type ParsedRequest = z.output<typeof routeRequestSchema>;

const DEFAULT_WEIGHTS = rankRequestSchema.shape.weights.parse(undefined);
const ANSWER_USD = { quality: 0.5, balanced: 0.1, cost: 0.02 };
const ASSUMED_TOKENS = 300;

export function scoreCandidates(
  request: ParsedRequest,
  findPrior: (model: string) => Prior | undefined,
  random: Random,
): { ranking: RouteEntry[]; reason: 'ranked' | 'default' } {
  const get = (key: string) => findPrior(key.slice(0, key.lastIndexOf(':')));
  const ranked = rank({ get }, { ...request, weights: request.weights ?? DEFAULT_WEIGHTS }, random).ranking;
  const ranking = ranked.map((entry): RouteEntry => {
    const prior = findPrior(entry.model);
    return Object.assign(entry, {
      health: 'healthy' as const,
      expected_cost_usd: estimateCost(request, entry.model, prior),
      expected_quality: prior?.quality?.mean ?? null,
      expected_quality_sd: prior?.quality?.standard_deviation ?? null,
    });
  });
  if (!request.weights && !request.worth && ranking.some(({ quality }) => quality !== null)) {
    const value = request.answer_usd ?? ANSWER_USD[request.prefer ?? 'balanced'];
    const highestCost = Math.max(...ranking.map((entry) => entry.expected_cost_usd ?? 0));
    for (const entry of ranking)
      entry.score = entry.success * (entry.quality ?? 0.5) - (entry.expected_cost_usd ?? highestCost) / value;
    ranking.sort((a, b) => b.score - a.score);
  }
  const preferred = ranking.find(({ model }) => model === request.default_model);
  if (!preferred) return { ranking, reason: 'ranked' };
  const isUnknown = ranking.every(({ state }) => state === 'no_evidence');
  if (!isUnknown && preferred.score < ranking[0].score) return { ranking, reason: 'ranked' };
  const others = ranking.filter((entry) => entry !== preferred);
  return { ranking: [preferred, ...others], reason: isUnknown ? 'default' : 'ranked' };
}

function estimateCost(request: ParsedRequest, model: string, prior: Prior | undefined): number | null {
  const input = request.input_tokens ?? ASSUMED_TOKENS;
  const output = Math.min(ASSUMED_TOKENS, request.max_output_tokens ?? Infinity);
  const price = request.prices && Object.hasOwn(request.prices, model) ? request.prices[model] : undefined;
  if (price) return input * price.input_usd_per_token + output * price.output_usd_per_token;
  return prior?.cost_usd_per_token ? (input + output) * prior.cost_usd_per_token.mean : null;
}
