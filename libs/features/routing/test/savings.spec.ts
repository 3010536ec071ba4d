/** Tests the savings report in the cases where it could most easily mislead. */
import { type RouteRequest, routeRequestSchema, UsageLedger } from '../src';
import { BillLedger } from '../src/cost/bill-ledger';
import { type BilledCall } from '../src/cost/bills';
import { usageReportSchema } from '../src/report/usage-schemas';
import { type Draw } from '../src/decide/exploration';

const NOW = Date.parse('2031-03-10T23:59:59Z');
const DAY_MS = 86_400_000;
const identity = (text: string) => text;
const price = (usd: number) => ({ input_usd_per_token: usd, output_usd_per_token: 0 });
const usage = (input: number) => ({ input, output: 0, cacheRead: 0, cacheWrite: 0 });

let ledger: UsageLedger;
beforeEach(() => (ledger = new UsageLedger(2)));

describe('the cost', () => {
  let bills: BillLedger;
  beforeEach(() => {
    bills = new BillLedger({ hash: identity, hashCaller: identity, resolveModel: identity });
    for (let i = 0; i < 10; i++)
      for (const model of ['small', 'large']) {
        rank('measurement', model);
        settle('measurement', model, { usage: usage(1000) });
      }
    ledger = new UsageLedger(2);
  });

  /** By default, the request is predicted to cost USD 1 with `small`, and USD 10 with `large`. */
  function rank(id: string, model: string, fields: Partial<RouteRequest> = {}, nowMs = NOW): void {
    const request = routeRequestSchema.parse({
      task: 'code',
      candidates: ['small', 'large'],
      default_model: 'large',
      prices: { small: price(0.001), large: price(0.01) },
      input_tokens: 1000,
      ...fields,
    });
    const quote = bills.quote(request, () => undefined, nowMs);
    const ranking = [{ model, expected_cost_usd: quote.costs[request.candidates.indexOf(model)].expectedUsd }];
    const { isCompared } = quote.accept(id, model);
    ledger.addDecision({ ranking }, request.default_model, nowMs, quote.defaultCost?.warmUsd, isCompared);
  }

  function settle(rankingId: string, model: string, call: Partial<BilledCall>, nowMs = NOW): void {
    const bill = bills.settle({ rankingId, model, kind: 'answer', ...call }, nowMs);
    if (bill) ledger.addBill(bill, nowMs);
  }

  const getCost = (nowMs = NOW) => ledger.report('day', nowMs).cost;

  it('leaves the period together with its request', () => {
    rank('old', 'small');
    settle('old', 'small', { costUsd: 0.1, usage: usage(100) }, NOW + 2000);
    rank('new', 'large', {}, NOW + DAY_MS);
    settle('new', 'large', { costUsd: 10 }, NOW + DAY_MS);
    expect(getCost(NOW + DAY_MS)).toMatchObject({ chosen_usd: expect.closeTo(10), default_usd: expect.closeTo(10) });
  });

  it('shows no excess for a prediction that is corrected after midnight', () => {
    rank('id', 'large', { default_model: 'small' });
    settle('id', 'large', { costUsd: 1 }, NOW + 2000);
    expect(ledger.report('week', NOW + 2000).cost?.excess_usd).toBe(0);
  });

  it('shows no saving for a call that failed', () => {
    rank('id', 'small');
    settle('id', 'small', { isFree: true });
    expect(getCost()).toMatchObject({ chosen_usd: 0, default_usd: 0 });
  });

  it.each([[['small', 'large']], [['large', 'small']]])(
    'compares the fallback of a failed call, if reported as %j',
    (models) => {
      rank('id', 'small');
      for (const model of models) settle('id', model, model === 'small' ? { isFree: true } : { costUsd: 12 });
      expect(getCost()).toMatchObject({ requests: 1, chosen_usd: 12, default_usd: 12, unbilled_usd: 0 });
    },
  );

  it('shows no saving from an impossible number of tokens', () => {
    rank('id', 'small');
    settle('id', 'small', { costUsd: 1, usage: usage(1e9) });
    expect(getCost()).toMatchObject({ chosen_usd: 1, default_usd: 10 });
  });

  it('does not compare an unpriced default model only with itself', () => {
    for (const model of ['small', 'large']) {
      rank(model, model, { prices: {} });
      settle(model, model, { costUsd: 1 });
    }
    expect(getCost()).toBeNull();
  });

  it('excludes the judge of a request that is not compared', () => {
    rank('compared', 'large');
    rank('other', 'small', { default_model: undefined });
    settle('other', 'judge', { kind: 'judge', costUsd: 5 });
    expect(getCost()).toMatchObject({ chosen_usd: 10, default_usd: 10, uncompared_usd: 5 });
  });
});

describe('the quality', () => {
  /** Scores 20 requests. Model 0 is the default model. */
  function score(fields: Pick<Draw, 'probabilities' | 'drawn' | 'routed'>, belief: number, quality: number): void {
    const options = ['large', 'small'].map((model) => ({
      model,
      expected_quality: belief,
    })) as unknown as Draw['options'];
    const draw = { ...fields, options, baseline: 0, scoredShare: 0.05, isPreview: false, findRouted: () => 0 };
    for (let i = 0; i < 20; i++) {
      const comparison = ledger.addComparable(draw, NOW);
      if (comparison) ledger.addComparedScore({ comparison, quality }, NOW);
    }
  }

  it('is not certain after a few identical scores', () => {
    for (const drawn of [0, 1]) score({ probabilities: [0.5, 0.5], drawn, routed: 1 }, 0.99, 1);
    // A model that fails one request in ten passes 20 in a row 12% of the time.
    expect(2 * Number(ledger.report('day', NOW).quality?.difference_sd)).toBeGreaterThan(0.1);
  });

  it('ignores requests for which only the default model could be drawn', () => {
    score({ probabilities: [1, 0], drawn: 0, routed: 0 }, 0.5, 1);
    score({ probabilities: [0.8, 0.2], drawn: 0, routed: 0 }, 0.5, 1);
    expect(usageReportSchema.parse(ledger.report('day', NOW)).quality).toMatchObject({ measured: false, scores: 20 });
  });
});
