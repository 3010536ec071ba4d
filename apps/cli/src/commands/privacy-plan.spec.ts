import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { epsilonToRho, rhoToEpsilon } from '@secagg/dp-noise';
import { type RoundLayout } from '@secagg/schema';
import { decodeSums } from '@secagg/schema/internal/layout/decode';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { requestNorm } from '@secagg/schema/internal/layout/request-norm';
import { buildSignedFields, createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { json, secagg } from '../../test/support/secagg';

interface PrivacyPlan {
  epsilon: number;
  request_epsilon: number;
  protects: string;
  protected: string;
  budget?: { epsilon: number | null; rounds: number; epsilon_after_all_rounds: number };
  warnings: string[];
}
const plan = async (...args: string[]) => (await json('privacy', 'plan', ...args)) as unknown as PrivacyPlan;

describe('the documented bounds for a changed request', () => {
  const readPage = (path: string): string => readFileSync(join(__dirname, '../../../..', path), 'utf8');
  const roundUp = (value: number): string => (Math.ceil(100 * value) / 100).toFixed(2);
  const delta = 1e-6;

  it('match the command for a signed layout', async () => {
    const figures = await json('privacy', 'plan', '--epsilon', '0.5', '--owners', 'one', '--quotas', 'off');
    const bound = roundUp(Number(figures.changed_request_epsilon));
    expect(readPage('docs/design/privacy-analysis.md')).toContain(`the request took place. | ${bound},`);
    expect(readPage('docs/design/privacy-analysis.md')).toContain(`is ${bound} for a request`);
  });

  it('match the command for signals', async () => {
    const figures = await json(
      'privacy',
      'plan',
      '--epsilon',
      '0.5',
      '--input',
      'signals',
      '--quotas',
      'off',
      '--owners',
      'one',
    );
    const bound = roundUp(Number(figures.changed_request_epsilon));
    expect(readPage('docs/design/privacy-analysis.md')).toContain(`took place. | 0.75, or ${bound} with signals`);
  });

  // The factors on rho are derived in docs/design/privacy-analysis.md.
  it.each([
    ['Two of the limits', 16],
    ['All three limits', 64],
    ['This case is rare', 2.38],
    ['daily limit of shared comparisons', 5.9],
    ['counts twice, because', 4],
    ['counts twice at one limit', 8.55],
    ['added anything to the sum', 1.38],
    ['The verdict of', 3.45],
    ['its watched pair', 3.45],
    ['both watched pairs', 2 * 3.45],
    ['the alternative pair', 4.27],
    ['in the rare case', 2 * 2.38],
  ])('match the analysis in the row "%s"', (text, factor) => {
    const row = readPage('docs/design/privacy-analysis.md')
      .split('#### The epsilon of each case')[1]
      .split('\n')
      .find((line) => line.includes(text));
    expect(row).toContain(`| ${roundUp(rhoToEpsilon(factor * epsilonToRho(0.5, delta), delta))}`);
  });
});

describe('privacy plan', () => {
  /** The input `signals` has one field for each sum, so the tests can build a round's sums by hand. */
  const SIGNALS = '--owners one --quotas off --input signals'.split(' ');
  const pairs = { models: ['m'], maxRequests: 1000, countsClipping: true };
  const fields = buildSignedFields(createSignedLayout({ input: 'signals', pairs }));

  describe('when a request changes', () => {
    type Figures = Record<string, unknown>;

    /** Integrates the exact delta of Gaussian noise for two vectors at this distance (Balle and Wang 2018, theorem 8). */
    function integrateDelta(figures: Figures, distance: number, epsilon: number): number {
      const shift = distance / (Number(figures.noise_per_router) * Math.sqrt(Number(figures.honest_quorum)));
      let sum = 0;
      for (let x = 0; x < 12; x += 1e-3)
        sum += Math.max(0, Math.exp(-((x - shift) ** 2) / 2) - Math.exp(epsilon - x ** 2 / 2));
      return (sum * 1e-3) / Math.sqrt(2 * Math.PI);
    }

    /** The conversion from zCDP loses less than a tenth of epsilon. */
    function expectTightBound(figures: Figures, distance: number): void {
      const epsilon = Number(figures.changed_request_epsilon);
      expect(integrateDelta(figures, distance, epsilon)).toBeLessThan(1e-6);
      expect(integrateDelta(figures, distance, 0.9 * epsilon)).toBeGreaterThan(1e-6);
    }

    it('bounds the epsilon of a change to another pair tightly', async () => {
      const figures = await json('privacy', 'plan', '--epsilon', '0.5', '--owners', 'one');
      const layout = {
        keys: ['a:t', 'b:t'],
        fields: buildSignedFields(createSignedLayout({ pairs: { ...pairs, quotas: true } })),
        max_requests_per_router: 1,
        max_participants: 1,
        word_bits: 32,
      };
      const request = { task: 't', success: true, latency_s: 0, quality: 1, cost_usd: 0, tokens: 100 };
      const [first, second] = ['a', 'b'].map((model) => accumulate(layout, [{ ...request, model }]).vector);
      expectTightBound(figures, Math.hypot(...first.map((value, i) => value - second[i])));
    });

    // A rounded rate can use the whole sensitivity in either direction, so signals have no bound below the general one.
    it('bounds signals without quotas by twice the sensitivity', async () => {
      expectTightBound(await json('privacy', 'plan', '--epsilon', '0.5', ...SIGNALS), 2 * requestNorm({ fields }));
    });
  });

  it('reports a lower cost with more participants than the minimum', async () => {
    const figures = await json('privacy', 'plan', '--epsilon', '1', '--routers', '40');
    expect(figures.epsilon).toBeLessThanOrEqual(1);
    expect(figures.epsilon).toBeGreaterThan(0.999);
    expect(Number(figures.epsilon_with_all_participants)).toBeLessThan(0.9);
    // Of 40 routers, 30 must contribute and 3 may collude, so the noise of 27 is enough, and 37 add it.
    expect(Number(figures.rho_with_all_participants) / Number(figures.rho)).toBeCloseTo(27 / 37, 3);
  });

  it('divides a budget among rounds and reports the standard errors', async () => {
    const figures = (await json(
      'privacy',
      'plan',
      '--budget-epsilon',
      '8',
      '--rounds-per-day',
      '4',
      '--budget-days',
      '30',
      '--routers',
      '40',
      '--min-participants',
      '30',
      '--threshold',
      '2',
      '--keys',
      '12',
      '--requests',
      '500',
      '--min-routers-per-pair',
      '1',
      ...SIGNALS,
    )) as {
      rho: number;
      rho_with_all_participants: number;
      budget: { rho: number; rounds: number };
      standard_errors: Record<string, number>;
      withheld_below_requests: number;
      noise_per_router: number;
    };
    const { rho, rho_with_all_participants: actual, budget } = figures;
    expect(budget.rounds).toBe(4 * 31);
    // The last round still fits in the worst case, and almost no budget is left.
    const spent = (budget.rounds - 1) * actual + rho;
    expect(spent).toBeLessThanOrEqual(budget.rho);
    expect(spent / budget.rho).toBeGreaterThan(0.9999);
    // A corrupt committee member and another router add no noise.
    expect(actual / rho).toBeCloseTo(28 / 38, 4);
    // rho = norm^2/(2·28·s^2), and 40 noise shares are summed.
    const share = Math.sqrt(requestNorm({ fields }) ** 2 / (2 * 28 * rho));
    expect(figures.noise_per_router / share).toBeCloseTo(1, 3);
    expect(figures.standard_errors.total_samples / ((share * Math.sqrt(40)) / fields[0].scale)).toBeCloseTo(1, 3);
    // Compare with the errors reported by a round in which all 500 requests succeeded.
    const layout = { keys: ['m:t'], fields } as unknown as RoundLayout;
    const successes = layout.fields.map(({ name, bound_units: bound, centre_units: centre }) =>
      ['samples', 'successes'].includes(name) ? 500 * (bound - centre) : 0,
    );
    const { details } = decodeSums(layout, Float64Array.from(successes), {
      noiseVariance: 40 * figures.noise_per_router ** 2,
      header: {} as never,
      withholdBelow: 0,
    });
    expect(figures.standard_errors.success_rate).toBeCloseTo(details['m:t'].standard_errors.success_rate, 9);
    expect(figures.withheld_below_requests).toBeCloseTo(5 * figures.standard_errors.total_samples, 9);
  });

  it('reports the errors of a round with the fields of a new fleet', async () => {
    const traffic = ['--requests', '500', '--scores', '25'];
    const figures = await json('privacy', 'plan', '--epsilon', '0.5', ...SIGNALS, ...traffic);
    const layout = { keys: ['m:t'], fields } as unknown as RoundLayout;
    const sums = layout.fields.map(
      ({ name, bound_units: bound, centre_units: centre }) =>
        (name.startsWith('quality') ? 25 : 500) * (bound - centre),
    );
    const { details } = decodeSums(layout, Float64Array.from(sums), {
      noiseVariance: 6 * Number(figures.noise_per_router) ** 2,
      header: {} as never,
      withholdBelow: 0,
    });
    const errors = figures.standard_errors as Record<string, number>;
    for (const name of ['total_samples', 'success_rate', 'quality_score'] as const)
      expect(errors[name]).toBeCloseTo(details['m:t'].standard_errors[name] as number, 6);
  });

  it('counts corrupt committee members in the quorum and minimum of routers', async () => {
    const quorum = (...args: string[]) => json('privacy', 'plan', '--epsilon', '1', ...args);
    expect(await quorum()).toMatchObject({ min_participants: 5, assumed_colluders: 2, honest_quorum: 3 });
    expect(await quorum('--threshold', '4')).toMatchObject({
      routers: 10,
      min_participants: 8,
      assumed_colluders: 4,
      honest_quorum: 4,
    });
    const own = await quorum('--threshold', '4', '--separate-committee', '--min-participants', '7');
    expect(own).toMatchObject({ assumed_colluders: 1, honest_quorum: 6 });
  });

  it.each([
    ['an event budget without --epsilon', ['--budget-epsilon', '8', '--rounds', '9', '--budget-protects', 'event']],
    ['both --rounds and --rounds-per-day', ['--epsilon', '1', '--rounds', '9', '--rounds-per-day', '1']],
    ['a missing cost', []],
    ['a budget without a number of rounds', ['--budget-epsilon', '8']],
    ['more scores than requests', ['--epsilon', '1', '--requests', '10', '--scores', '11']],
    ['too few routers', ['--epsilon', '1', '--routers', '2']],
  ])('rejects %s', async (_name, args) => expect((await secagg('privacy', 'plan', ...args)).status).toBe(2));

  // An hourly schedule for which the budget covers only 158 of 744 rounds, if only the minimum of routers contributes.
  const atMinimum = '--epsilon 0.5 --budget-epsilon 8 --min-participants 6'.split(' ');
  const hourly = [...atMinimum, '--rounds-per-day', '24', '--budget-days', '30'];

  it('warns if the schedule exceeds the budget and suggests an alternative', async () => {
    const { warnings, budget, protects, protected: what } = await plan(...hourly);
    expect(warnings).toEqual([expect.stringContaining('the budget covers 158 of 744 rounds')]);
    expect(warnings[0]).toContain('a round every 4.8 hours');
    expect(warnings[0]).toContain('`event`');
    expect(budget?.epsilon_after_all_rounds).toBeGreaterThan(20);
    expect(protects).toBe('window');
    expect(what).toContain('any 30 days');
  });

  it.each([
    ['fewer rounds', ['--epsilon', '0.5', '--budget-epsilon', '8', '--rounds-per-day', '5']],
    ['a lower epsilon per round', ['--epsilon', '0.2', '--budget-epsilon', '8', '--rounds-per-day', '24']],
    [
      'more routers than the minimum',
      [...atMinimum, '--rounds-per-day', '6', '--min-participants', '30', '--routers', '40'],
    ],
    ['a budget divided among the rounds', ['--budget-epsilon', '8', '--rounds-per-day', '24']],
    ['a lifetime budget that covers all rounds', [...atMinimum, '--rounds', '158']],
  ])('does not warn with %s', async (_name, args) => expect((await plan(...args)).warnings).toEqual([]));

  it('warns if the rounds exceed a lifetime budget', async () =>
    expect((await plan(...atMinimum, '--rounds', '159')).warnings).toEqual([
      'the budget covers 158 of 159 rounds; all of them fit at epsilon 0.499 each',
    ]));

  it('allows unlimited rounds with an event budget and reports both costs', async () => {
    const {
      warnings,
      protects,
      protected: what,
      request_epsilon,
      budget,
    } = await plan(...hourly, '--budget-protects', 'event');
    expect(warnings).toEqual([]);
    expect(protects).toBe('event');
    expect(what).toContain('Any single request');
    expect(request_epsilon).toBeCloseTo(0.5, 3);
    expect(budget?.epsilon_after_all_rounds).toBeGreaterThan(20);
    const dear = await plan(
      '--epsilon',
      '9',
      '--budget-epsilon',
      '8',
      '--rounds-per-day',
      '1',
      '--budget-protects',
      'event',
    );
    expect(dear.warnings).toEqual([expect.stringContaining('every round is rejected')]);
  });
});

describe('with five requests per requester', () => {
  const roundRho = epsilonToRho(0.5, 1e-6);

  it.each([
    ['the default schedule', '', 31, 31 * roundRho],
    ['one round a day for a week', '--rounds-per-day 1 --budget-days 7 --budget-epsilon 8', 8, 8 * roundRho],
    ['more rounds than the budget covers', '--rounds-per-day 24 --budget-epsilon 8', 744, epsilonToRho(8, 1e-6)],
    ['a budget for single requests', '--rounds 500 --budget-epsilon 8 --budget-protects event', 500, 500 * roundRho],
  ])("states a person's epsilon in the window of %s", async (_name, options, rounds, rho) => {
    expect(await plan(...`--epsilon 0.5 --requests-per-requester 5 ${options}`.trim().split(' '))).toMatchObject({
      epsilon_per_requester: expect.closeTo(2.8, 1),
      epsilon_per_requester_in_window: expect.closeTo(rhoToEpsilon(25 * rho, 1e-6), 2),
      rounds_in_window: rounds,
    });
  });
});
