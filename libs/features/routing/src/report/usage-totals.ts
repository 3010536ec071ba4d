/** Totals over a set of routing decisions. They contain no text and no caller or conversation ids. */
import { addNumbers, createGainTotals, type GainTotals } from './gain-totals';
import { SPENDING_COUNTERS } from './spending-totals';

/** The estimates for one candidate at the time of a decision. */
export interface CandidateEstimate {
  readonly model: string;
  readonly expected_cost_usd?: number | null | undefined;
  readonly expected_quality?: number | null | undefined;
  /** Has no effect, because the report's uncertainty comes from scores. */
  readonly expected_quality_sd?: number | null | undefined;
}

interface ModelTotals {
  requests: number;
}

const COUNTERS = [
  'withDefault',
  ...SPENDING_COUNTERS,
  'qualityRequests',
  'defaultQuality',
  'scoresRequested',
  'scoresReceived',
] as const;

export type UsageTotals = Record<(typeof COUNTERS)[number], number> & {
  readonly models: Map<string, ModelTotals>;
  readonly defaults: Map<string, ModelTotals>;
  readonly gain: GainTotals;
};

/** The entry that stands for all models beyond the limit. No model has an empty name. */
export const OTHER_MODELS = '';
/** Callers choose the names of the candidates, so the number of models in one hour must be bounded. */
const MAX_MODELS = 50;

export const createTotals = (): UsageTotals =>
  ({
    ...Object.fromEntries(COUNTERS.map((name) => [name, 0])),
    models: new Map(),
    defaults: new Map(),
    gain: createGainTotals(),
  }) as UsageTotals;

function useModel(models: UsageTotals['models'], model: string, maxModels: number): ModelTotals {
  const name = models.has(model) || models.size < maxModels ? model : OTHER_MODELS;
  let totals = models.get(name);
  if (!totals) models.set(name, (totals = { requests: 0 }));
  return totals;
}

const isNumber = (value: number | null | undefined): value is number => Number.isFinite(value);

/** @param baseline The default model, if it was a candidate. */
export function addDecision(totals: UsageTotals, chosen: CandidateEstimate, baseline?: CandidateEstimate): void {
  useModel(totals.models, chosen.model, MAX_MODELS).requests += 1;
  if (!baseline) return;
  totals.withDefault += 1;
  useModel(totals.defaults, baseline.model, MAX_MODELS).requests += 1;
  if (!isNumber(baseline.expected_quality)) return;
  totals.qualityRequests += 1;
  totals.defaultQuality += baseline.expected_quality;
}

export function mergeTotals(into: UsageTotals, from: UsageTotals): void {
  for (const name of COUNTERS) into[name] += from[name];
  for (const [name, { requests }] of from.models) useModel(into.models, name, Infinity).requests += requests;
  for (const [name, { requests }] of from.defaults) useModel(into.defaults, name, Infinity).requests += requests;
  addNumbers(into.gain, from.gain);
}

export const serializeTotals = (totals: UsageTotals): string =>
  JSON.stringify({ ...totals, models: [...totals.models], defaults: [...totals.defaults] });

export function parseTotals(text: string): UsageTotals {
  const stored = JSON.parse(text) as Omit<UsageTotals, 'models' | 'defaults'> &
    Partial<Record<'models' | 'defaults', [string, ModelTotals][]>>;
  // Earlier releases stored fewer totals.
  return { ...createTotals(), ...stored, models: new Map(stored.models), defaults: new Map(stored.defaults) };
}
