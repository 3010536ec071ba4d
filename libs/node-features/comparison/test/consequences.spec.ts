import { DAY_MS } from '@secagg/schema/internal/time-units';
import { Advisor } from '../src/advisor';
import { DEFAULT_LIMITS } from '../src/budget';
import { addUnfinishedTest, type Comparison, DEFAULT_RULES } from '../src/evaluation';
import { computeCost, type Price } from '../src/prices';
import { reportEvaluation } from '../src/report';
import { predictBills } from '../src/predicted-bills';

describe('a recommendation', () => {
  const rules = { ...DEFAULT_RULES, ...DEFAULT_LIMITS, judge: 'judge', candidates: ['half', 'most', 'double', 'new'] };
  const costs = Object.entries({ usual: 1, half: 0.5, most: 0.9, double: 2, judge: 0.1 });
  const prices = new Map(costs.map(([model, usd]) => [model, { inputUsdPerToken: usd, outputUsdPerToken: 0 }]));
  let advisor: Advisor;
  const serve = (usd: number, isSkipped = false) =>
    advisor.addTraffic('usual', { requests: usd, usd, inputTokens: usd, outputTokens: 0, isSkipped }, 0, 0);
  const report = () => {
    const [evaluation] = advisor.listEvaluations();
    const pace = { dailyRequests: advisor.getDailyRequests(evaluation), days: advisor.budget.days };
    return reportEvaluation(evaluation, {
      rules,
      prices,
      pace,
      serving: 'usual',
      paybackRequests: 700,
      overrideName: '',
    });
  };
  function add(count: number, changes: Partial<Comparison> = {}): void {
    const test = { evaluation: advisor.listEvaluations()[0], challenger: 'half', purpose: 'search' } as const;
    for (let i = 0; i < count; i++)
      advisor.addResult(test, 'app', { outcome: 'win', baselineUsd: 1, challengerUsd: 0.5, judgeUsd: 0, ...changes });
  }
  beforeEach(() => {
    advisor = new Advisor(rules, () => 0);
    serve(100);
  });

  it('applies its saving only to the compared part of the bill', () => {
    serve(300, true);
    advisor.addExcludedBill('usual', 100);
    add(60);
    expect(report().summary).toContain('20% of the logged bill for usual, and is about $1500.00 a month if the log');
  });

  it('names rejected requests, and claims no saving on them', () => {
    add(60);
    add(6, { outcome: 'failure', error: 'rejected seed', baselineUsd: 10 });
    expect(report().summary).toMatch(/^Switch.*applies to 50%.*half failed on 6 of 66 requests: rejected seed\.$/);
  });

  it.each([
    [1000, 3000, true],
    [10, 300, false],
    [9000, 10_000, false],
  ])('mentions a rise from %d to %d ms: %s', (baselineMs, challengerMs, isMentioned) => {
    add(60, { baselineMs, challengerMs });
    expect(report().tested[0]).toMatchObject({ baseline_latency_ms: baselineMs, latency_ms: challengerMs });
    expect(report().summary.includes('slower')).toBe(isMentioned);
  });

  it('mentions estimates and the tests that its own limit ended', () => {
    add(60, { estimates: ['warm_cache'] });
    addUnfinishedTest(advisor.listEvaluations()[0], 'half', { problem: 'output_limit', model: 'half', usd: 0 });
    expect(report().summary).toMatch(/omit 1 of the tests, because half reached the output limit.*caches are warm/);
  });

  it('explains why a leading model is not recommended', () => {
    add(60, { challengerUsd: 1.28 });
    expect(report().summary).toContain('half leads, but costs 28% more.');
  });

  it('explains each untested candidate', () => {
    add(60);
    expect(report().untested).toEqual([
      { model: 'most', reason: 'it is unlikely to be a better choice than half' },
      { model: 'double', reason: 'the list price is higher' },
      { model: 'new', reason: 'the price is unknown' },
    ]);
  });

  it('does not check the judge with wins that had no verdict', () => {
    add(60, { isForfeit: true });
    expect(report().judge).toMatchObject({ state: 'unchecked', decisive: 0 });
  });

  it('withholds the figures that an earlier release did not store', () => {
    add(60);
    const omit = (name: string, value: unknown) => (name === 'mix' || name === 'findings' ? undefined : value);
    advisor = new Advisor(rules, () => DAY_MS, JSON.stringify(JSON.parse(advisor.serialize(), omit)));
    expect(report()).toMatchObject({ recommendation: 'half', compared_share: null, tested: [{ latency_ms: null }] });
  });
});

describe('the predicted bills for a prompt of 100 tokens', () => {
  const plain = { inputUsdPerToken: 1, outputUsdPerToken: 0 };
  const automatic = { ...plain, cacheReadUsdPerToken: 0.5 };
  const explicit = { ...plain, cacheReadUsdPerToken: 0.1, cacheWriteUsdPerToken: 1.25 };
  const test = (price: Price, cacheReadTokens = 0, cacheWriteTokens = 0) => {
    const tokens = { inputTokens: 100, outputTokens: 0, cacheReadTokens, cacheWriteTokens };
    const answer = { text: '', isTruncated: false, outputTokens: 0, tokens, usd: computeCost(price, tokens) };
    return { answer, price, isLogged: false };
  };
  const log = (...args: Parameters<typeof test>) => ({ ...test(...args), isLogged: true });

  it.each([
    ['a cold test of warm traffic', [log(explicit, 80), test(explicit, 0, 80)], [28, 28], ['cached_share']],
    ['a warm test of cold traffic', [log(explicit, 0, 80), test(explicit, 80)], [120, 120], ['cached_share']],
    ['an automatic cache', [log(explicit, 80), test(automatic)], [28, 60], ['cached_share']],
    ['a cache that needs absent marks', [log(automatic, 80), test(explicit)], [60, 100], ['cached_share']],
    ['a cold baseline after a switch', [test(automatic), log(automatic, 80)], [60, 60], ['cached_share']],
    ['a file without a log', [test(explicit, 0, 80), test(automatic)], [28, 60], ['warm_cache']],
    ['an unknown price', [log(explicit, 80), test(plain)], [28, 100], ['cached_share', 'cache_price']],
    ['uncached traffic', [log(explicit), test(automatic)], [100, 100], []],
  ])('account for %s', (_, sides, bills, estimates) => {
    expect(predictBills(sides)).toEqual({ bills: bills.map((usd) => expect.closeTo(usd)), estimates });
  });
});
