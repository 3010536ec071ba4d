/** Compares the report and the ceiling with the true bills of providers whose list prices mislead. */
import { addStatistics, indexPriors, noOwnStatistics, priorOf, priorOptionsSchema, statisticsOf } from '@secagg/priors';
import { computePublishedPriors } from '@secagg/priors/internal/trial/published-priors';
import { type RouteRequest, routeRequestSchema, UsageLedger } from '../src';
import { BillLedger } from '../src/cost/bill-ledger';
import { type BilledCall } from '../src/cost/bills';
import { Gateway } from './gateway';

const OPTIONS = priorOptionsSchema.parse({});
const PUBLISHED = computePublishedPriors([], OPTIONS);
const RATES: Record<string, number> = { usual: 1e-5, other: 2e-6 };
const prices = Object.fromEntries(
  Object.entries(RATES).map(([model, usd]) => [model, { input_usd_per_token: usd, output_usd_per_token: usd }]),
);
const REQUEST = { task: 'code', candidates: ['usual', 'other'], default_model: 'usual', prices, input_tokens: 300 };
const identity = (text: string): string => text;

/** The model `other` is better and has the lower list price, so routing prefers it. */
const PRIORS = indexPriors(
  Object.entries({ usual: 0.5, other: 0.9 }).map(([model, quality]) => {
    const statistics = addStatistics(noOwnStatistics, statisticsOf({ success: true, latency_s: 1, quality }), 500);
    return priorOf(
      `${model}:code`,
      { rounds: [], own: [{ timeMs: 0, statistics }], nowMs: 0, isListed: true },
      OPTIONS,
    );
  }),
);

/** How each model deviates from 300 input and 300 output tokens at its list price. */
type Billing = Record<string, { input?: number; output?: number; factor?: number; feeUsd?: number }>;

function computeBill(model: string, billing: Billing) {
  const { input = 300, output = 300, factor = 1, feeUsd = 0 } = billing[model] ?? {};
  return {
    costUsd: factor * (input + output) * RATES[model] + feeUsd,
    usage: { input, output, cacheRead: 0, cacheWrite: 0 },
  };
}

class Rig extends Gateway {
  readonly bills = new BillLedger({ hash: identity, hashCaller: identity, resolveModel: identity });
  toReports = (call: BilledCall): BilledCall[] => [call];

  constructor(maxCostRatio?: number) {
    super(1, { maxCostRatio });
    this.priors = PRIORS;
  }

  decide(fields: Partial<RouteRequest>, random = this.context.random) {
    const request = routeRequestSchema.parse({ ...REQUEST, ...fields });
    const quote = this.bills.quote(request, (name) => PRIORS.get(`${name}:code`), (this.nowMs += 1000));
    return { quote, ...this.pipeline.decide(request, { ...this.context, random, quote }, PUBLISHED) };
  }

  /** Returns the report and the true amounts for these requests alone. */
  serve(count: number, billing: Billing = {}, describe: (index: number) => Partial<RouteRequest> = () => ({})) {
    const usage = new UsageLedger();
    const calls: Record<string, number> = { usual: 0, other: 0 };
    let paidUsd = 0;
    for (let i = 0; i < count; i++) {
      const { quote, answer } = this.decide(describe(i));
      const call = {
        kind: 'answer',
        rankingId: 'id',
        model: answer.best,
        ...computeBill(answer.best, billing),
      } as const;
      const { isCompared } = quote.accept(call.rankingId, call.model);
      usage.addDecision(answer, 'usual', this.nowMs, quote.defaultCost?.warmUsd, isCompared);
      calls[call.model] += 1;
      paidUsd += call.costUsd;
      for (const bill of this.toReports(call).flatMap((report) => this.bills.settle(report, this.nowMs) ?? [])) {
        usage.addBill(bill, this.nowMs);
        this.pipeline.ceiling?.settle(bill, this.nowMs);
      }
    }
    return {
      calls,
      paidUsd,
      defaultUsd: count * computeBill('usual', billing).costUsd,
      cost: usage.report('day', this.nowMs).cost,
    };
  }
}

const SPECIAL = () => ({ billing_class: 'special' });

describe.each<[string, Billing]>([
  ['one model counts 33 times the tokens', { other: { input: 9900 } }],
  ['the default model counts 33 times the tokens', { usual: { input: 9900 } }],
  ['one model has a fee', { other: { feeUsd: 0.05 } }],
  ['one model writes 30 times as much', { other: { output: 9000 } }],
  ['a tier halves both prices', { usual: { factor: 0.5 }, other: { factor: 0.5 } }],
])('when %s for a new kind of request', (_, billing) => {
  it.each<[string, Rig['toReports']]>([
    ['tokens and costs', (call) => [call]],
    ['costs alone', (call) => [{ ...call, usage: undefined }]],
    [
      'costs in a second report',
      (call) => [
        { ...call, costUsd: undefined },
        { ...call, isRepeated: true },
        { ...call, isRepeated: true },
      ],
    ],
  ])('reports the true amounts from %s', (__, toReports) => {
    const rig = Object.assign(new Rig(2), { toReports });
    rig.serve(20);
    const { cost, paidUsd, defaultUsd } = rig.serve(200, billing, SPECIAL);
    expect(cost).toMatchObject({ requests: 200, chosen_usd: expect.closeTo(paidUsd, 9) });
    expect(Number(cost?.default_usd) / defaultUsd).toBeCloseTo(1, 1);
    expect(paidUsd / defaultUsd).toBeLessThan(2.1);
  });

  it('does not overstate the default cost of conversations', () => {
    const { cost, defaultUsd } = new Rig(8).serve(100, billing, (i) => ({
      conversation: { session: `${Math.floor(i / 5)}`, first_turn: i % 5 === 0 },
    }));
    expect(Number(cost?.default_usd) / defaultUsd).toBeLessThan(1.05);
  });

  it('compares nothing if the default model has answered only other kinds', () => {
    const rig = new Rig();
    rig.serve(20, {}, () => ({ candidates: ['usual'] }));
    const { cost, paidUsd } = rig.serve(20, billing, () => ({ ...SPECIAL(), candidates: ['other'] }));
    expect(cost).toMatchObject({ requests: 0, unmeasured_requests: 20, default_usd: 0, uncompared_usd: paidUsd });
  });

  it('does not change the predictions for plain requests', () => {
    const rig = new Rig(2);
    rig.serve(50, billing, SPECIAL);
    expect(rig.decide({}).quote.costs).toEqual(new Rig(2).decide({}).quote.costs);
  });
});

describe('measuring the default model', () => {
  it.each([
    [0.5, 5],
    [2, 5],
    [undefined, 0],
  ])('with the ceiling %s takes %d requests', (ratio, count) => {
    expect(new Rig(ratio).serve(50).calls.usual).toBe(count);
  });

  it('stops if no reports arrive', () => {
    const { calls, cost } = Object.assign(new Rig(2), { toReports: () => [] }).serve(50);
    expect([calls.usual, cost?.unmeasured_requests]).toEqual([5, 45]);
  });

  it('is not repeated for every caller', () => {
    expect(new Rig(2).serve(50, {}, (i) => ({ caller: `user-${i}` })).calls.usual).toBe(5);
  });

  it('is not repeated after a restart', () => {
    const [before, after] = [new Rig(2), new Rig(2)];
    before.serve(10);
    after.bills.profiles.restore(before.bills.profiles.serialize());
    expect(after.serve(10).calls.usual).toBe(0);
  });
});

describe("when reports omit a model's bills", () => {
  const toReports: Rig['toReports'] = (call) => [
    call.model === 'other' ? { ...call, costUsd: undefined, usage: undefined } : call,
  ];
  const createRig = (ratio?: number) => Object.assign(new Rig(ratio), { toReports });

  it('stops using the model under a ceiling, and reports no saving', () => {
    const { calls, cost } = createRig(2).serve(50);
    expect([calls.other, cost?.unmeasured_requests, cost?.chosen_usd]).toEqual([5, 5, cost?.default_usd]);
  });

  it('continues to use the model without a ceiling', () => {
    expect(createRig().serve(50).calls.other).toBe(50);
  });

  it('continues to use a free model', () => {
    const free = { prices: { ...prices, other: { input_usd_per_token: 0, output_usd_per_token: 0 } } };
    expect(createRig(2).serve(50, {}, () => free).calls.other).toBe(45);
  });

  it('uses the model while the default model is down', () => {
    const rig = createRig(2);
    rig.serve(20);
    rig.report('usual', 'error', {}, 10);
    expect(rig.decide({}).answer.best).toBe('other');
  });

  it('returns to the model after a bill', () => {
    const rig = createRig(2);
    rig.serve(20);
    rig.toReports = (call) => [call];
    rig.serve(1, {}, () => ({ candidates: ['other'] }));
    expect(rig.serve(10).calls.other).toBe(10);
  });

  it('tries the model again after a day', () => {
    const rig = createRig(2);
    rig.serve(20);
    rig.nowMs += 86_400_000;
    expect(rig.serve(20).calls.other).toBe(5);
  });

  it('draws the same trial as a new or a fully informed node', () => {
    const rigs = [createRig(2), new Rig(2), new Rig(2)];
    for (const rig of rigs.slice(0, 2)) rig.serve(20);
    const [unbilled, informed, fresh] = rigs.map((rig) =>
      Array.from({ length: 20 }, (_, i) => {
        const draws = [i / 20, 0.01];
        return rig.decide({ can_score: true }, () => draws.pop() ?? 0).answer.best;
      }),
    );
    expect([unbilled, fresh]).toEqual([informed, informed]);
    expect(new Set(informed).size).toBe(2);
  });
});
