import { type ParsedRequest } from '../schemas';

/**
 * Corrects the letter case of the default model and of the keys of `prices`, so that they match the candidates. A name
 * is corrected only if it matches exactly one candidate, and an exact match takes precedence.
 */
export function matchCandidateNames<T extends Pick<ParsedRequest, 'candidates' | 'default_model' | 'prices'>>(
  request: T,
): T {
  const { candidates, default_model: defaultModel, prices = {} } = request;
  const exact = new Set(candidates);
  const strayPrices = Object.keys(prices).filter((name) => !exact.has(name));
  if (strayPrices.length === 0 && (defaultModel === undefined || exact.has(defaultModel))) return request;

  const byLowerCase = new Map<string, string | undefined>();
  for (const model of candidates) {
    const lower = model.toLowerCase();
    byLowerCase.set(lower, byLowerCase.has(lower) ? undefined : model);
  }
  const correct = (name: string): string => (exact.has(name) ? name : (byLowerCase.get(name.toLowerCase()) ?? name));
  return {
    ...request,
    ...(defaultModel !== undefined && { default_model: correct(defaultModel) }),
    prices: { ...Object.fromEntries(strayPrices.map((name) => [correct(name), prices[name]])), ...prices },
  };
}
