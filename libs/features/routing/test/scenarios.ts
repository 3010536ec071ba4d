/** Seeded traffic that reaches every routing rule. */
import { indexPriors, noOwnStatistics, type Prior, priorOf, priorOptionsSchema } from '@secagg/priors';
import { computePublishedPriors } from '@secagg/priors/internal/trial/published-priors';
import { uniform } from '@secagg/test-support/random';
import { type RouteRequest, routeRequestSchema, type RoutingOptions, RoutingPipeline } from '../src';
import { BillLedger } from '../src/cost/bill-ledger';

export interface Scenario {
  readonly options?: Partial<RoutingOptions>;
  /** Each request adds one of these sets of fields. */
  readonly variants?: readonly Partial<RouteRequest>[];
  readonly hasOutages?: boolean;
  readonly hasConversations?: boolean;
  readonly hasTrial?: boolean;
}

const CUSTOM: Scenario['variants'] = [
  { weights: { quality: 1, latency: 0.1 } },
  { worth: { quality_usd: 0.1 }, exploration: 'thompson' },
  { exploration: 'thompson' },
  { exploration: 'upper_bound' },
];
const MIXED: Scenario['variants'] = [
  {},
  { prefer: 'quality' },
  { answer_usd: 0.02 },
  { default_model: 'large', prefer: 'cost' },
  { default_model: undefined },
  { candidates: ['tiny', 'medium', 'large'] },
  { taken: 'small' },
];
const BUSY = { hasOutages: true, hasConversations: true, hasTrial: true };

export const SCENARIOS: Readonly<Record<string, Scenario>> = {
  utility: { variants: MIXED },
  'custom scores': { variants: CUSTOM, hasOutages: true, options: { maxCostRatio: 3 } },
  'fleet advice': { variants: MIXED, hasOutages: true, options: { fleetAdvice: 'verify' } },
  outages: { hasOutages: true },
  conversations: { hasOutages: true, hasConversations: true },
  ceiling: { hasConversations: true, options: { maxCostRatio: 2 } },
  'ceiling below 1': { ...BUSY, variants: [{ default_model: 'large' }], options: { maxCostRatio: 0.5 } },
  preview: { ...BUSY, variants: MIXED, options: { preview: true, maxCostRatio: 2 } },
  trial: { ...BUSY, options: { scoredShare: 0.6 } },
  everything: { ...BUSY, variants: [...MIXED, ...CUSTOM], options: { maxCostRatio: 2, fleetAdvice: 'verify' } },
};

const REQUESTS = 800;
const MODELS = ['tiny', 'small', 'medium', 'large'];
const USD_PER_TOKEN = [2e-7, 5e-7, 2e-6, 6e-6];
/** The models that fail during each hundred requests. */
const OUTAGES = [[], ['large'], [], ['small', 'medium'], [], MODELS, [], []];
/** By model: the success rate, the quality with the fleet's scores, and the quality without them. */
const TASKS: Record<string, readonly (readonly number[])[]> = {
  clear: [0.4, 0.55, 0.75, 0.9].map((quality) => [0.99, quality, quality]),
  close: [0.7, 0.7, 0.715, 0.74].map((quality) => [0.99, quality, quality]),
  disputed: [0.9, 0.6, 0.7, 0.8].map((quality, i) => [0.99, quality, i === 0 ? 0.3 : quality]),
  unscored: [[0.99], [0.7], [0.98], [0.97]],
};
const OPTIONS = priorOptionsSchema.parse({});

function createPrior(key: string, successRate: number, score: number | undefined): Prior {
  const quality = score ? { count: 200, sum: 200 * score, squares: 200 * score } : noOwnStatistics.quality;
  const statistics = { ...noOwnStatistics, count: 1000, successes: 1000 * successRate, quality };
  return priorOf(key, { rounds: [], own: [{ timeMs: 0, statistics }], nowMs: 0, isListed: true }, OPTIONS);
}

export const priors = indexPriors(
  Object.entries(TASKS).flatMap(([task, models]) =>
    models.map(([successRate, quality, ownQuality], i) => ({
      ...createPrior(`${MODELS[i]}:${task}`, successRate, quality),
      own: createPrior(`${MODELS[i]}:${task}`, successRate, ownQuality),
    })),
  ),
);
export const prices = Object.fromEntries(
  USD_PER_TOKEN.map((usd, i) => [MODELS[i], { input_usd_per_token: usd, output_usd_per_token: 4 * usd }]),
);
const identity = (text: string): string => text;

/** Routes each request, tries its models in order, and reports the outcomes and the bill. */
export function runScenario(scenario: Scenario, seed = 1) {
  const [traffic, random] = [uniform(seed), uniform(seed + 1000)];
  const pick = <T>(values: readonly T[]): T => values[Math.floor(traffic() * values.length)];
  const pipeline = new RoutingPipeline({ hash: identity, scoredShare: 0.15, ...scenario.options });
  const bills = new BillLedger({ hash: identity, hashCaller: identity, resolveModel: identity });
  const published = scenario.hasTrial ? computePublishedPriors([], OPTIONS) : undefined;
  const turns = new Map<string, number>();

  return Array.from({ length: REQUESTS }, (_, i) => {
    const nowMs = 2000 * i;
    const [task, caller] = [pick(Object.keys(TASKS)), pick(['a', 'b', 'c'])];
    const session = scenario.hasConversations && traffic() < 0.5 ? `${caller}${(i >> 5) + pick([0, 1, 2])}` : undefined;
    const turn = session ? (turns.get(session) ?? 0) : 0;
    if (session) turns.set(session, turn + 1);
    const usage = { input: pick([200, 600]) + 1500 * turn, output: pick([100, 500]), cacheRead: 0, cacheWrite: 0 };
    const request = routeRequestSchema.parse({
      ...{ task, caller, prices, candidates: MODELS, default_model: 'small', can_score: true },
      input_tokens: usage.input,
      conversation: session && { session, first_turn: turn === 0 || traffic() < 0.1 },
      ...pick(scenario.variants ?? [{}]),
    });
    const quote = bills.quote(request, (model) => priors.get(`${model}:${task}`), nowMs);
    const decision = pipeline.decide(request, { priors, nowMs, random, quote }, published);
    const result = { ...decision, logged: pipeline.listDecisions(1)[0], unlimited: decision.draw?.findRouted(1) };
    if (request.taken) return result;

    quote.accept(`${i}`, decision.answer.best);
    for (const { model } of decision.answer.ranking) {
      const failure = scenario.hasOutages && OUTAGES[Math.floor(i / 100)].includes(model) ? 'error' : undefined;
      pipeline.record([{ model, task, caller, failure, latencyMs: 500, endedAtMs: nowMs }], { priors, nowMs });
      if (failure) continue;
      pipeline.recordAnswer({ model, caller, session, endedAtMs: nowMs }, nowMs);
      const bill = bills.settle({ kind: 'answer', rankingId: `${i}`, model, usage }, nowMs);
      if (bill) pipeline.ceiling?.settle(bill, nowMs);
      break;
    }
    return result;
  });
}
