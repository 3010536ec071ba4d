/** Tests the spending ceiling with the node's bill ledger, and checks it against the simulated providers' true bills. */
import { addStatistics, indexPriors, noOwnStatistics, priorOf, priorOptionsSchema, statisticsOf } from '@secagg/priors';
import { sampleNormal } from '@secagg/priors/internal/prior';
import { computePublishedPriors } from '@secagg/priors/internal/trial/published-priors';
import { type RouteRequest, routeRequestSchema, type RoutingOptions, RoutingPipeline, UsageLedger } from '../src';
import { BillLedger } from '../src/cost/bill-ledger';
import { type BilledCall } from '../src/cost/bills';
import { Gateway } from './gateway';

/** The price in USD per million tokens, and the quality for the tasks `easy` and `hard`. */
const MODELS: Record<string, readonly [number, number, number]> = {
  tiny: [0.2, 0.78, 0.3],
  usual: [1, 0.8, 0.5],
  strong: [6, 0.86, 0.9],
  luxury: [100, 0.5, 0.5],
};
const OUTPUT_TOKENS = 200;
const OPTIONS = priorOptionsSchema.parse({});
const PUBLISHED = computePublishedPriors([], OPTIONS);
const toPrice = (usd: number) => ({ input_usd_per_token: usd / 1e6, output_usd_per_token: usd / 1e6 });
const PRICES = Object.fromEntries(Object.entries(MODELS).map(([model, [usd]]) => [model, toPrice(usd)]));
const identity = (text: string): string => text;

const PRIORS = indexPriors(
  Object.entries(MODELS).flatMap(([model, [, ...qualities]]) =>
    ['easy', 'hard'].map((task, i) => {
      const scored = statisticsOf({ success: true, latency_s: 1, quality: qualities[i] });
      const own = [{ timeMs: 0, statistics: addStatistics(noOwnStatistics, scored, 2000) }];
      const prior = priorOf(`${model}:${task}`, { rounds: [], own, nowMs: 0, isListed: true }, OPTIONS);
      return { ...prior, output_tokens: OUTPUT_TOKENS };
    }),
  ),
);

/** A gateway whose node has a ceiling. It serves one request every ten seconds. */
class PayingGateway extends Gateway {
  readonly served: { model: string; task: string; usd: number; defaultUsd: number; isScored: boolean }[] = [];
  readonly usage: UsageLedger;
  /** The number of requests by which reports lag, and how many times the gateway sends a report. */
  delay = 0;
  countReports = (): number => 1;
  private readonly bills = new BillLedger({ hash: identity, hashCaller: identity, resolveModel: identity });
  private readonly unreported: BilledCall[][] = [];

  constructor(maxCostRatio: number | undefined, seed = 1, options: Partial<RoutingOptions> = {}) {
    super(seed, { hash: identity, maxCostRatio, ...options });
    this.priors = PRIORS;
    this.usage = new UsageLedger(maxCostRatio);
  }

  serve(fields: Partial<RouteRequest> = {}): string {
    const request = routeRequestSchema.parse({
      ...{ task: this.random() < 0.5 ? 'easy' : 'hard', candidates: Object.keys(MODELS), prices: PRICES },
      ...{ default_model: 'usual', input_tokens: 300, can_score: true, ...fields },
    });
    const { task, input_tokens: input = 0, score_cost_usd: judgeUsd = 0 } = request;
    this.nowMs += 10_000;
    const quote = this.bills.quote(request, (name) => PRIORS.get(`${name}:${task}`), this.nowMs);
    const context = { ...this.context, quote };
    const { answer } = this.pipeline.decide(request, context, PUBLISHED);
    const { best: model, score_requested: isScored } = answer;
    const rankingId = String(this.served.length);
    const { isCompared } = quote.accept(rankingId, model);
    this.usage.addDecision(answer, request.default_model, this.nowMs, quote.defaultCost?.warmUsd, isCompared);

    const output = Math.ceil(OUTPUT_TOKENS * 2 * this.random());
    const [costUsd, defaultUsd] = [model, 'usual'].map((name) => ((input + output) * MODELS[name][0]) / 1e6);
    this.served.push({ model, task, usd: costUsd + (isScored ? judgeUsd : 0), defaultUsd, isScored });
    const calls: BilledCall[] = [
      { kind: 'answer', rankingId, model, costUsd, usage: { input, output, cacheRead: 0, cacheWrite: 0 } },
    ];
    if (isScored && judgeUsd > 0) calls.push({ kind: 'judge', rankingId, model: 'judge', costUsd: judgeUsd });
    this.unreported.push(calls);
    while (this.unreported.length > this.delay) this.reportCalls(this.unreported.shift() ?? []);
    return model;
  }

  serveMany(count: number, describe: (index: number) => Partial<RouteRequest> = () => ({})): string[] {
    return Array.from({ length: count }, (_, i) => this.serve(describe(i)));
  }

  private reportCalls(calls: readonly BilledCall[]): void {
    for (let i = 0, count = this.countReports(); i < count; i++)
      for (const call of calls) {
        const bill = this.bills.settle({ ...call, isRepeated: i > 0 }, this.nowMs);
        if (!bill) continue;
        this.usage.addBill(bill, this.nowMs);
        this.pipeline.ceiling?.settle(bill, this.nowMs);
      }
  }
}

type Served = PayingGateway['served'];
const sum = (served: Served, name: 'usd' | 'defaultUsd'): number => served.reduce((usd, call) => usd + call[name], 0);
const getRatio = (served: Served): number => sum(served, 'usd') / sum(served, 'defaultUsd');
const getShare = (served: Served, model: string): number =>
  served.filter((call) => call.model === model).length / served.length;

/** Returns the highest ratio over windows of 1,000 requests, which start at every tenth request. */
const findPeak = (served: Served): number =>
  Math.max(
    ...Array.from({ length: (served.length - 990) / 10 }, (_, i) => getRatio(served.slice(10 * i, 10 * i + 1000))),
  );

it('spends far more without a ceiling', () => {
  const gateway = new PayingGateway(undefined);
  gateway.serveMany(1000);
  expect(getRatio(gateway.served)).toBeGreaterThan(5);
});

it('rejects a ceiling that is not positive', () => {
  expect(() => new RoutingPipeline({ hash: identity, maxCostRatio: 0 })).toThrow('invalid maxCostRatio');
});

describe.each([0.5, 2])('with a ceiling of %d', (ratio) => {
  const limit = 1.05 * ratio;

  it('uses the money where it buys the most quality', () => {
    const gateway = new PayingGateway(ratio);
    gateway.serveMany(5000);
    const settled = gateway.served.slice(3000);
    const [easy, hard] = ['easy', 'hard'].map((name) => settled.filter(({ task }) => task === name));
    expect(findPeak(gateway.served)).toBeLessThan(limit);
    expect(getRatio(settled)).toBeGreaterThan(0.85 * ratio);
    expect(getRatio(hard)).toBeGreaterThan(2 * getRatio(easy));
  });

  it('holds with heavy-tailed sizes and late, repeated or missing reports', () => {
    const gateway = new PayingGateway(ratio);
    Object.assign(gateway, { delay: 300, countReports: () => Math.floor(3 * gateway.random()) });
    gateway.serveMany(3000, () => ({ input_tokens: Math.ceil(300 * Math.exp(1.5 * sampleNormal(gateway.random))) }));
    expect(findPeak(gateway.served)).toBeLessThan(limit);
  });

  it('holds if the node restarts every 50 requests', () => {
    const served = Array.from({ length: 30 }, (_, seed) => new PayingGateway(ratio, seed + 1)).flatMap((gateway) => {
      gateway.serveMany(50);
      return gateway.served;
    });
    expect(findPeak(served)).toBeLessThan(limit);
  });

  it("does not spend yesterday's savings", () => {
    const gateway = new PayingGateway(ratio);
    gateway.serveMany(1000, () => ({ candidates: ['tiny'], input_tokens: 50_000 }));
    gateway.serveMany(1000, () => ({ task: 'hard' }));
    expect(getRatio(gateway.served.slice(1000))).toBeLessThan(limit);
  });

  it('holds with long conversations that all start together', () => {
    const gateway = new PayingGateway(ratio);
    gateway.serveMany(3000, (i) => {
      const turn = Math.floor((i % 1500) / 30);
      const conversation = { session: `${Math.floor(i / 1500)}-${i % 30}`, first_turn: turn === 0 };
      return { task: 'hard', input_tokens: 1000 + 500 * turn, conversation };
    });
    expect(findPeak(gateway.served)).toBeLessThan(limit);
  });

  it('scores fewer answers if the judge is expensive', () => {
    const gateway = new PayingGateway(ratio);
    gateway.serveMany(3000, () => ({ score_cost_usd: 0.01 * ratio }));
    const scored = gateway.served.filter(({ isScored }) => isScored).length;
    expect(findPeak(gateway.served)).toBeLessThan(limit);
    expect(scored).toBeGreaterThan(10);
    expect(gateway.usage.report('day', gateway.nowMs).cost).toMatchObject({
      chosen_usd: expect.closeTo(sum(gateway.served, 'usd'), 9),
      judge_usd: expect.closeTo(scored * 0.01 * ratio, 9),
      unbilled_usd: expect.closeTo(0, 9),
    });
  });
});

it('holds, and reports no false saving, while conversations overlap', () => {
  const gateway = new PayingGateway(2, 2);
  const running: { session: string; turn: number; task: string }[] = [];
  gateway.serveMany(2000, (i) => {
    const slot = Math.floor(40 * gateway.random());
    if (!running[slot] || gateway.random() < 0.1)
      running[slot] = { session: `${i}`, turn: 0, task: gateway.random() < 0.5 ? 'easy' : 'hard' };
    const { session, task } = running[slot];
    const turn = running[slot].turn++;
    return { task, input_tokens: 300 + 200 * turn, conversation: { session, first_turn: turn === 0 } };
  });
  expect(findPeak(gateway.served)).toBeLessThan(2.1);
  const reported = gateway.usage.report('day', gateway.nowMs).cost?.default_usd;
  expect(Number(reported) / sum(gateway.served, 'defaultUsd')).toBeCloseTo(1, 1);
});

it('holds a ceiling of 1 with an expensive judge', () => {
  const gateway = new PayingGateway(1);
  gateway.serveMany(1500, () => ({ task: 'hard', candidates: ['tiny', 'usual'], score_cost_usd: 0.002 }));
  expect(findPeak(gateway.served)).toBeLessThan(1.05);
  expect(gateway.served.some(({ isScored }) => isScored)).toBe(true);
});

it('does not downgrade other requests for a caller with custom weights', () => {
  const gateway = new PayingGateway(2);
  gateway.serveMany(2000, () => ({ weights: { quality: 1 }, candidates: ['usual', 'strong'] }));
  expect(gateway.serve({ task: 'hard', can_score: false })).not.toBe('tiny');
});

it('does not charge for the judge of requests without a default model', () => {
  const gateway = new PayingGateway(2, 1, { scoredShare: 1 });
  gateway.serve({ default_model: undefined, score_cost_usd: 1 });
  expect(gateway.pipeline.ceiling?.credit).toBe(0);
});

describe('a conversation that outgrows the credit', () => {
  const converse = (portableIds: string[]): string[] => {
    const gateway = new PayingGateway(2, 1, { scoredShare: 0 });
    gateway.serveMany(200, () => ({ candidates: ['usual'] }));
    const first = gateway.serve({ task: 'hard', conversation: { session: 's', first_turn: true } });
    const turn = { model: first, session: 's', responseIds: ['r'], portableIds, endedAtMs: gateway.nowMs };
    gateway.pipeline.recordAnswer(turn, gateway.nowMs);
    return gateway.serveMany(100, () => ({ task: 'hard', conversation: { session: 's', continues: ['r'] } }));
  };

  it('moves once, and does not return', () => {
    expect(converse(['r']).join()).toMatch(/^(strong,)+(usual,?)+$/);
  });

  it('stays if no other model can continue it', () => {
    expect(new Set(converse([]))).toEqual(new Set(['strong']));
  });
});

describe('when only expensive models are available', () => {
  const candidates = ['luxury', 'usual', 'strong'];

  it('uses the cheapest while the default model is down', () => {
    const gateway = new PayingGateway(2);
    gateway.report('usual', 'error', { task: 'easy' }, 10);
    expect(gateway.route({ task: 'easy', candidates, prices: PRICES, default_model: 'usual' }).best).toBe('strong');
  });

  it('reports the excess, and repays it for at most a day', () => {
    const gateway = new PayingGateway(2, 1, { scoredShare: 0 });
    gateway.serveMany(500, () => ({ candidates: ['luxury', 'strong'] }));
    expect(getShare(gateway.served, 'strong')).toBe(1);
    const excess = sum(gateway.served, 'usd') - 2 * sum(gateway.served, 'defaultUsd');
    expect(gateway.usage.report('day', gateway.nowMs).cost?.excess_usd).toBeCloseTo(excess, 2);
    expect(gateway.serveMany(100, () => ({ candidates }))).not.toContain('strong');
    gateway.nowMs += 26 * 3_600_000;
    gateway.serve();
    expect(gateway.pipeline.ceiling?.credit).toBeGreaterThan(0);
  });

  it('stops using the worst model when the excess is forgiven', () => {
    const gateway = new PayingGateway(2, 1, { scoredShare: 0 });
    gateway.serveMany(100, () => ({ candidates: ['luxury'] }));
    gateway.nowMs += 26 * 3_600_000;
    expect(gateway.serveMany(20, () => ({ task: 'hard' })).slice(1)).not.toContain('tiny');
  });
});

it.each([
  ['free', { ...PRICES, usual: toPrice(0) }],
  ['unpriced', { tiny: PRICES.tiny, strong: PRICES.strong, luxury: PRICES.luxury }],
])('spends nothing if the default model is %s', (_, prices) => {
  const gateway = new PayingGateway(2, 1, { scoredShare: 0.5 });
  expect(new Set(gateway.serveMany(100, () => ({ prices })))).toEqual(new Set(['usual']));
});

it('draws the same trial whatever the credit, without models that are too expensive', () => {
  const [solvent, indebted] = [0, 1000].map((debtUsd) => {
    const gateway = new PayingGateway(2);
    gateway.pipeline.ceiling?.restoreDebt(debtUsd, gateway.nowMs);
    const request = { task: 'hard', candidates: Object.keys(MODELS), prices: PRICES, default_model: 'usual' };
    return Array.from({ length: 100 }, (_, i) => {
      const draws = [i / 100, 0.01];
      const context = { ...gateway.context, random: () => draws.pop() ?? 0 };
      return gateway.pipeline.decide(routeRequestSchema.parse({ ...request, can_score: true }), context, PUBLISHED)
        .answer.best;
    });
  });
  expect(indebted).toEqual(solvent);
  expect(new Set(solvent)).toEqual(new Set(['tiny', 'usual', 'strong']));
});
