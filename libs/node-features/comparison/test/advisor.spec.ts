import { DAY_MS } from '@secagg/schema/internal/time-units';
import { Advisor, type Test } from '../src/advisor';
import { DEFAULT_LIMITS } from '../src/budget';
import { DEFAULT_RULES } from '../src/evaluation';
import { reportEvaluation } from '../src/report';
import { type Outcome } from '../src/tally';

const COSTS: Record<string, number> = { usual: 0.01, half: 0.005, tenth: 0.001, double: 0.02, judge: 0.0001 };

/** Starts with 1,000 requests to the usual model, which cost $10. */
function setUp(changes: Partial<Advisor['rules']> = {}) {
  const clock = { nowMs: 0 };
  const rules = {
    ...DEFAULT_RULES,
    ...DEFAULT_LIMITS,
    judge: 'judge',
    candidates: ['half', 'tenth', 'double'],
    ...changes,
  };
  const advisor = new Advisor(rules, () => clock.nowMs);
  advisor.prices = new Map(
    Object.entries(COSTS).map(([model, usd]) => [model, { inputUsdPerToken: usd, outputUsdPerToken: 0 }]),
  );
  const serve = (model: string, requests: number, atMs = clock.nowMs) =>
    advisor.addTraffic(
      model,
      { requests, usd: requests * COSTS[model], inputTokens: requests, outputTokens: 0 },
      atMs,
      0,
    );
  const evaluation = serve('usual', 1000);
  const createTest = (challenger: string): Test => ({ evaluation, challenger, purpose: 'search' });
  const add = (challenger: string, counts: Partial<Record<Outcome, number>>, challengerUsd = COSTS[challenger]) => {
    for (const [outcome, count] of Object.entries(counts) as [Outcome, number][])
      for (let i = 0; i < count; i++)
        advisor.addResult(createTest(challenger), 'app', { outcome, challengerUsd, baselineUsd: 0.01, judgeUsd: 0 });
  };
  const report = (serving = 'usual') =>
    reportEvaluation(evaluation, {
      rules,
      prices: advisor.prices,
      serving,
      paybackRequests: 7000,
      overrideName: 'the limit',
    });
  const plan = (served = 'usual') =>
    advisor.planTests(evaluation, served).map((test) => `${test.purpose} ${test.challenger}`);
  return { clock, advisor, evaluation, serve, createTest, add, report, plan };
}

describe('a recommendation', () => {
  it('states the saving, the counts and the interval', () => {
    const { add, report } = setUp();
    add('half', { tie: 257, loss: 22, win: 61 });
    // The lead is 39 / 390, and its error is sqrt(83 + 12.5) / 390.
    expect(report().summary).toBe(
      'Switch from usual to half. It costs 50% less, and won 61, lost 22 and tied 257 of 340 comparisons on your own ' +
        'requests. Its lead is +10 points (+5 to +15). The saving applies to 100% of the logged bill for usual.',
    );
  });

  it.each([
    ['cost', 'tenth'],
    ['quality', 'half'],
  ] as const)('with the goal %s names %s', (goal, model) => {
    const { add, evaluation } = setUp({ goal });
    add('double', { win: 200 });
    add('half', { win: 60 });
    add('tenth', { win: 20 });
    expect(evaluation.recommended).toBe(model);
  });

  it('relies on bills and not on list prices', () => {
    const { add, evaluation } = setUp();
    add('tenth', { win: 60 }, 0.011);
    expect(evaluation.recommended).toBeUndefined();
  });

  it('waits for 50 decisive verdicts, which failures do not supply', () => {
    const { add, report } = setUp();
    add('tenth', { failure: 30 });
    add('half', { win: 49 });
    expect(report()).toMatchObject({
      state: 'insufficient_evidence',
      summary: expect.stringContaining('needs 1 more'),
    });
  });

  it('names the override if ties prevent checking the judge', () => {
    const { add, report } = setUp({ tolerance: 0.05 });
    add('tenth', { tie: 300 });
    expect(report().summary).toContain('set the limit to 1');
  });

  it('accepts a tolerated loss only with evidence', () => {
    const { add, evaluation } = setUp({ tolerance: 0.2 });
    add('half', { loss: 40, win: 30, tie: 130 });
    add('tenth', { loss: 1 });
    expect(evaluation.recommended).toBe('half');
  });

  it('exists only for models with 5% of the bill', () => {
    const { serve, advisor } = setUp();
    serve('half', 120);
    serve('tenth', 500);
    expect(advisor.listEvaluations().map(({ baseline }) => baseline)).toEqual(['usual', 'half']);
  });
});

it('searches until a model is two standard errors behind', () => {
  const { add, plan, serve } = setUp({ candidates: ['tenth'] });
  serve('usual', 10_000);
  add('tenth', { loss: 20, win: 10 });
  expect(plan()).toEqual(['search tenth']);
  add('tenth', { loss: 4 });
  expect(plan()).toEqual([]);
});

describe('an inconsistent judge', () => {
  it('withdraws the recommendation and pauses until its counts have aged', () => {
    const { add, report, plan, clock, serve } = setUp();
    add('half', { win: 50, contradiction: 45 });
    expect([report().recommendation, plan()]).toEqual([null, []]);
    clock.nowMs = 14 * DAY_MS;
    serve('usual', 10_000);
    expect(plan()).toContain('search half');
  });

  it('is tested further while chance could explain its excess', () => {
    const { add, report, plan } = setUp();
    add('half', { contradiction: 24, win: 26 });
    expect(report()).toMatchObject({ recommendation: null, summary: expect.stringContaining('possibly by chance') });
    expect(plan()).toContain('search half');
    add('half', { win: 31 });
    expect(report().recommendation).toBe('half');
  });

  it('is accepted if the operator raises the limit', () => {
    const { add, evaluation } = setUp({ maxContradictions: 0.4 });
    add('half', { win: 60, contradiction: 30 });
    expect(evaluation.recommended).toBe('half');
  });
});

it('names the output limit if it cuts off the judge', () => {
  const { advisor, createTest, report, plan } = setUp();
  for (let i = 0; i < 10; i++) advisor.addVerdictProblem(createTest('half'), 'truncated_verdict');
  expect([report().summary, plan()]).toEqual([expect.stringContaining('reached the output limit'), []]);
});

it('restores a state that has no count of truncated verdicts', () => {
  const { advisor } = setUp();
  const saved = advisor.serialize().replace('"truncated":0,', '');
  expect(saved).not.toContain('truncated');
  expect(new Advisor(advisor.rules, () => 0, saved).listEvaluations()[0].truncated).toBe(0);
});

describe('after traffic has moved', () => {
  function move() {
    const fixture = setUp();
    fixture.add('tenth', { win: 50 });
    fixture.clock.nowMs = 2 * DAY_MS;
    fixture.serve('tenth', 1000);
    return fixture;
  }

  it('retains the former model as the baseline and the budget', () => {
    const { advisor, evaluation, plan } = move();
    expect([advisor.listEvaluations(), plan('tenth')]).toEqual([[evaluation], ['monitor tenth']]);
    expect(advisor.budget.dailyBillUsd).toBeCloseTo(10);
  });

  it('spends 1.5% of the bill on monitoring', () => {
    const { advisor, evaluation } = move();
    let tests = 0;
    for (let test; (test = advisor.planTests(evaluation, 'tenth').at(0)); tests++) advisor.reserve(test, 0.011);
    expect(tests).toBe(Math.ceil(0.15 / 0.011));
  });

  it('never raises the budget above a real daily bill', () => {
    const { advisor, serve } = move();
    serve('tenth', 5000);
    expect(advisor.budget.dailyBillUsd).toBeCloseTo(10);
  });

  it('recommends switching back once the model falls behind', () => {
    const { add, report } = move();
    add('tenth', { loss: 40 });
    expect(report('tenth').summary).toMatch(/^Stay on tenth/);
    add('tenth', { loss: 10 });
    expect(report('tenth')).toMatchObject({ state: 'switch', recommendation: 'usual' });
  });

  it("does not mistake a model's own traffic for a move", () => {
    const { add, serve } = setUp();
    serve('half', 1000);
    add('half', { win: 50 });
    serve('usual', 1000);
    expect(serve('half', 1000).baseline).toBe('half');
  });
});

describe('the budget', () => {
  it.each([
    [0, 14],
    [14, 1],
    [56, 0.5],
  ])('after %d days and a bill of $10 is $%d', (days, usd) => {
    const { advisor, clock } = setUp();
    clock.nowMs = days * DAY_MS;
    expect([usd + 0.001, usd - 0.001, 0.002].map((amount) => advisor.budget.reserve(amount, 'monitor'))).toEqual([
      false,
      true,
      false,
    ]);
  });

  it('reserves a part of the advance for monitoring', () => {
    expect(setUp().advisor.budget.getAllowance('search')).toBeCloseTo(10 * (0.05 * 28 - 0.015 * 27));
  });

  it('spreads imported logs over the days that they cover', () => {
    const { advisor, serve } = setUp();
    serve('usual', 1000, -10 * DAY_MS);
    expect(advisor.budget.dailyBillUsd).toBeCloseTo(2);
  });

  it('counts reservations after a restart, even with another judge', () => {
    const { advisor, add } = setUp({ maxUsd: 3 });
    add('half', { win: 50 });
    advisor.budget.reserve(2, 'monitor');
    const restored = new Advisor({ ...advisor.rules, judge: 'other' }, () => 0, advisor.serialize());
    expect([1.1, 1].map((usd) => restored.budget.reserve(usd, 'monitor'))).toEqual([false, true]);
    expect(restored.listEvaluations()[0].recommended).toBeUndefined();
  });
});

it("limits a caller's evidence once there are other callers", () => {
  const { advisor, evaluation, add, createTest } = setUp();
  add('half', { win: 10 });
  expect(advisor.acceptsCaller(createTest('half'), 'app')).toBe(true);
  for (let i = 0; i < 12; i++) advisor.addSample(evaluation, 'other');
  expect(['app', 'other'].map((caller) => advisor.acceptsCaller(createTest('half'), caller))).toEqual([false, true]);
});

describe('a notice', () => {
  it('doubles the evidence on its model before the search', () => {
    const { advisor, add, plan } = setUp();
    add('half', { loss: 30 });
    advisor.addNotice('half');
    add('half', { tie: 79 });
    expect(plan()).toEqual(['search half', 'search tenth']);
    add('half', { tie: 1 });
    expect(plan()).toEqual(['search tenth']);
  });

  it('changes neither the recommendation nor the budget', () => {
    const { advisor, add, report, evaluation } = setUp({ maxUsd: 1 });
    add('half', { win: 60 });
    const before = report();
    expect(advisor.addNotice('half')).toBe(true);
    expect(report()).toEqual(before);
    expect(advisor.reserve(advisor.planTests(evaluation, 'usual')[0], 1)).toBe(false);
  });

  it('about the baseline tests the leading cheaper challenger', () => {
    const { advisor, add, plan } = setUp();
    add('half', { loss: 30 });
    add('tenth', { loss: 40 });
    advisor.addNotice('usual');
    expect(plan()).toEqual(['search half']);
  });

  it('is ignored for a model that cannot be recommended', () => {
    const { advisor } = setUp();
    expect(['double', 'judge', 'half'].map((model) => advisor.addNotice(model))).toEqual([false, false, true]);
  });

  describe('after a restart', () => {
    function restart(days: number, candidates = ['half', 'tenth']) {
      const { advisor } = setUp();
      advisor.addNotice('half');
      const restarted = new Advisor({ ...advisor.rules, candidates }, () => days * DAY_MS, advisor.serialize());
      restarted.prices = advisor.prices;
      return restarted;
    }
    const getFirst = (advisor: Advisor) => advisor.planTests(advisor.listEvaluations()[0], 'usual')[0].challenger;

    it('blocks other notices for 28 days', () => {
      expect([27.9, 28].map((days) => restart(days).addNotice('tenth'))).toEqual([false, true]);
    });

    it('continues only while its model is a candidate', () => {
      expect([restart(0), restart(0, ['tenth'])].map(getFirst)).toEqual(['half', 'tenth']);
    });
  });
});
