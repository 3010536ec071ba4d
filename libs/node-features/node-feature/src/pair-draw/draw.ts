/**
 * Draws requests for shared comparisons. A draw depends only on the request, the owner's settings and fresh random
 * numbers (docs/design/privacy-analysis.md, "Shared comparisons").
 */
import { readRequest } from '@secagg/comparison/chat';
import { isAllowed, isExcerpt, isOrdinaryCall, toFields } from '@secagg/comparison/logged-call';
import { compareKeys } from '@secagg/schema/internal/signal/key';
import { HOUR_MS } from '@secagg/schema/internal/time-units';

export interface DrawSettings {
  readonly compareTraffic?: readonly string[] | undefined;
  readonly shareModels?: readonly string[] | undefined;
  readonly shareDailyRequests?: number | undefined;
  readonly shareDailyComparisons?: number | undefined;
  readonly observationRetentionHours: number;
}

export interface Pair {
  /** The fleet's names, in the order of the pair's key. */
  readonly names: readonly [string, string];
  /** The gateway's names, in the same order. */
  readonly models: readonly [string, string];
}

export interface DrawRules {
  readonly traffic: readonly string[];
  /** Every pair of the allowed models, whether or not the fleet watches it. */
  readonly pairs: readonly Pair[];
  readonly probability: number;
  readonly dailyRequests: number;
  readonly retentionMs: number;
}

export interface Draw {
  readonly pair: Pair;
  /** A `ChatRequest` as JSON. It is undefined for a failed call, whose log may precede redaction and guardrails. */
  readonly request: string | undefined;
}

/** Returns undefined unless the owner has opted in. */
export function toDrawRules(settings: DrawSettings, toFleetName: (model: string) => string): DrawRules | undefined {
  const { compareTraffic: traffic, shareModels, shareDailyRequests: dailyRequests, shareDailyComparisons } = settings;
  if (!traffic || !shareModels || !dailyRequests || !shareDailyComparisons) return undefined;
  const sorted = [...shareModels].sort((a, b) => compareKeys(toFleetName(a), toFleetName(b)));
  const pairs = sorted.flatMap((a, index) =>
    sorted.slice(index + 1).map((b): Pair => ({ models: [a, b], names: [toFleetName(a), toFleetName(b)] })),
  );
  const probability = Math.min(1, shareDailyComparisons / dailyRequests);
  return { traffic, pairs, probability, dailyRequests, retentionMs: settings.observationRetentionHours * HOUR_MS };
}

/**
 * Tosses the coin for an unrouted call. Failed calls are drawn like the others, because the success rate of the
 * remaining rows would otherwise be too low. The pair is uniform among the owner's pairs, so that the fleet cannot
 * concentrate the draws on an expensive one.
 * @param value a payload of LiteLLM's log
 * @param random returns a fresh, uniform number in [0, 1)
 */
export function drawPair(value: unknown, rules: DrawRules, random: () => number): Draw | 'not_drawn' | 'ineligible' {
  const payload = toFields(value);
  const hasFailed = payload.status === 'failure' || Boolean(payload.error_str);
  // A failure without a provider's address would otherwise look like a mock response.
  const call = hasFailed ? { ...payload, api_base: undefined } : payload;
  if (isExcerpt(payload) || !isAllowed(payload, rules.traffic) || !isOrdinaryCall(call)) return 'ineligible';
  const request = readRequest(payload.messages, toFields(payload.model_parameters));
  if (typeof request === 'string' || request.messages.some(({ role }) => role === 'assistant' || role === 'tool'))
    return 'ineligible';
  if (random() >= rules.probability) return 'not_drawn';
  const pair = rules.pairs[Math.floor(random() * rules.pairs.length)];
  return { pair, request: hasFailed ? undefined : JSON.stringify(request) };
}
