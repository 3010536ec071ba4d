/** Totals over a set of routing decisions. They contain no text and no caller or conversation ids. */

/** The estimates for one candidate at the time of a decision. */
export interface CandidateEstimate {
  readonly model: string;
  readonly expected_cost_usd?: number | null | undefined;
  readonly expected_quality?: number | null | undefined;
  readonly expected_quality_sd?: number | null | undefined;
}

interface ModelTotals {
  requests: number;
  /** The sum of the standard deviations of this model's quality, over the requests that moved to it. */
  chosenSd: number;
  /** The same sum over the requests that moved away from it. */
  defaultSd: number;
}

const COUNTERS = [
  'withDefault',
  'costRequests',
  'chosenUsd',
  'defaultUsd',
  'qualityRequests',
  'chosenQuality',
  'defaultQuality',
  'scoresRequested',
  'scoresReceived',
] as const;

export type UsageTotals = Record<(typeof COUNTERS)[number], number> & { readonly models: Map<string, ModelTotals> };

/** The entry that stands for all models beyond the limit. No model has an empty name. */
export const OTHER_MODELS = '';
/** Callers choose the names of the candidates, so the number of models in one hour must be bounded. */
const MAX_MODELS = 50;

export const createTotals = (): UsageTotals =>
  ({ ...Object.fromEntries(COUNTERS.map((name) => [name, 0])), models: new Map() }) as UsageTotals;

function useModel({ models }: UsageTotals, model: string, maxModels: number): ModelTotals {
  const name = models.has(model) || models.size < maxModels ? model : OTHER_MODELS;
  let totals = models.get(name);
  if (!totals) models.set(name, (totals = { requests: 0, chosenSd: 0, defaultSd: 0 }));
  return totals;
}

const isNumber = (value: number | null | undefined): value is number => Number.isFinite(value);

/** @param baseline The default model, if it was a candidate. */
export function addDecision(totals: UsageTotals, chosen: CandidateEstimate, baseline?: CandidateEstimate): void {
  const model = useModel(totals, chosen.model, MAX_MODELS);
  model.requests += 1;
  if (!baseline) return;
  totals.withDefault += 1;
  // An unknown value is never counted as zero, so a request is compared only if both models have the value.
  if (isNumber(chosen.expected_cost_usd) && isNumber(baseline.expected_cost_usd)) {
    totals.costRequests += 1;
    totals.chosenUsd += chosen.expected_cost_usd;
    totals.defaultUsd += baseline.expected_cost_usd;
  }
  if (!isNumber(chosen.expected_quality) || !isNumber(baseline.expected_quality)) return;
  totals.qualityRequests += 1;
  totals.chosenQuality += chosen.expected_quality;
  totals.defaultQuality += baseline.expected_quality;
  if (chosen.model === baseline.model) return;
  model.chosenSd += chosen.expected_quality_sd ?? 0;
  useModel(totals, baseline.model, MAX_MODELS).defaultSd += baseline.expected_quality_sd ?? 0;
}

export function mergeTotals(into: UsageTotals, from: UsageTotals): void {
  for (const name of COUNTERS) into[name] += from[name];
  for (const [name, { requests, chosenSd, defaultSd }] of from.models) {
    const model = useModel(into, name, Infinity);
    model.requests += requests;
    model.chosenSd += chosenSd;
    model.defaultSd += defaultSd;
  }
}

/**
 * Returns the standard deviation of the mean quality difference. Requests reuse the same estimates, so their errors do
 * not average out. Errors are treated as fully correlated within a model, and as independent between models.
 */
export function computeDifferenceSd({ models, qualityRequests }: UsageTotals): number {
  let variance = 0;
  for (const { chosenSd, defaultSd } of models.values()) variance += chosenSd ** 2 + defaultSd ** 2;
  return Math.sqrt(variance) / qualityRequests;
}

export const serializeTotals = (totals: UsageTotals): string =>
  JSON.stringify({ ...totals, models: [...totals.models] });

export function parseTotals(text: string): UsageTotals {
  const stored = JSON.parse(text) as Omit<UsageTotals, 'models'> & { models: [string, ModelTotals][] };
  return { ...stored, models: new Map(stored.models) };
}
