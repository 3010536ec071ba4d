/** Checks the arithmetic behind the privacy guide's generated tables against a separate conversion of rho. */
import { rhoToEpsilon } from '@secagg/dp-noise';
import { json, onTerminal, secagg } from '../../test/support/secagg';

const plan = async (options: string) =>
  (await json(...`privacy plan --epsilon 0.5 --routers 6 ${options}`.split(' '))) as Record<string, number>;
const roundUp = (value: number, decimals: number): number => Math.ceil(value * 10 ** decimals) / 10 ** decimals;

/** Canonne, Kamath and Steinke (2020), corollary 13, minimised over a grid of orders, at delta 1e-6. */
function toEpsilon(rho: number): number {
  let best = Infinity;
  for (let order = 1.01; order < 200; order += 0.001)
    best = Math.min(best, order * rho + Math.log(1e6 / order) / (order - 1) + Math.log(1 - 1 / order));
  return best;
}

const ROUND_RHO = 0.0066415;
const BUDGET_RHO = 1.05236;

it('plans the rho of a round, and the rounds that fit', async () => {
  expect([ROUND_RHO, BUDGET_RHO].map(toEpsilon)).toEqual([expect.closeTo(0.5, 4), expect.closeTo(8, 3)]);
  const planned = await plan('--owners several');
  expect(planned).toMatchObject({ rho: expect.closeTo(ROUND_RHO, 6), rounds_in_window: 31 });
  expect(Math.floor(BUDGET_RHO / planned.rho)).toBe(158);
});

// The factors are derived in docs/design/privacy-analysis.md, "A changed request".
describe.each([
  ['--owners several', '--owners several --quotas off', 2],
  ['--owners one', '--owners one --quotas off', 14.75 / 6.9375],
  ['--input signals', '--owners several --input signals --quotas off', 4],
])('for a busy router without quotas, with %s', (_label, options, factor) => {
  const [round, schedule, budget] = [ROUND_RHO, 31 * ROUND_RHO, BUDGET_RHO].map((rho) => toEpsilon(factor * rho));

  it('plans the epsilon of a round, the schedule and the budget', async () => {
    expect(await plan(options)).toMatchObject({
      quotas: false,
      changed_request_epsilon: expect.closeTo(round, 3),
      at_limit_epsilon_in_window: expect.closeTo(schedule, 2),
      at_limit_epsilon_of_budget: expect.closeTo(budget, 2),
      at_limit: expect.stringContaining(
        `${roundUp(schedule, 2)} over 31 rounds, and a budget of 8 stops the rounds at ${roundUp(budget, 1)};`,
      ),
    });
  });
});

describe.each(['--owners several', '--owners several --input signals', '--owners one'])(
  'with the quotas of %s',
  (options) => {
    it("plans the ledger's epsilons for a busy router", async () => {
      expect(await plan(options)).toMatchObject({
        quotas: true,
        changed_request_epsilon: expect.closeTo(toEpsilon(2 * ROUND_RHO), 3),
        at_limit_epsilon_in_window: expect.closeTo(toEpsilon(31 * ROUND_RHO), 2),
        at_limit_epsilon_of_budget: expect.closeTo(8, 3),
        warnings: [],
      });
    });
  },
);

describe('the option --quotas', () => {
  const toArguments = (options: string): string[] => `privacy plan --epsilon 0.5 --routers 6 ${options}`.split(' ');

  it('warns if the default limit per pair is too high', async () => {
    expect(await plan('--keys 513')).toMatchObject({
      quotas: true,
      warnings: [expect.stringContaining('--requests-per-pair of at most 2495')],
    });
  });

  it('rejects more pairs than quotas allow', async () => {
    const result = await secagg(...toArguments('--keys 1601'));
    expect(result).toMatchObject({ status: 2, err: expect.stringContaining('pass --quotas off') });
  });

  it('shows no second figure for busy routers on a terminal', async () => {
    const show = async (state: string) => (await onTerminal(...toArguments(`--owners several --quotas ${state}`))).out;
    expect(await show('off')).toContain('at limit epsilon of budget');
    expect(await show('on')).not.toMatch(/at limit epsilon|busy/);
  });
});

// The factors are derived in docs/design/privacy-analysis.md, "Quotas", and docs/design/annex.md, "A limit per pair".
it.each([1, 2, 3.45, 4, 9, 16])('converts %d times the rho of a round, schedule and budget', (factor) => {
  for (const rho of [ROUND_RHO, 31 * ROUND_RHO, BUDGET_RHO])
    expect(rhoToEpsilon(factor * rho, 1e-6)).toBeCloseTo(toEpsilon(factor * rho), 3);
});

it('plans the epsilon of a person with 50 requests', async () => {
  const planned = await plan('--owners several --requests-per-requester 50');
  expect(planned.epsilon_per_requester).toBeCloseTo(toEpsilon(50 ** 2 * ROUND_RHO), 2);
});

describe('when the schedule exceeds the budget', () => {
  const options = '--owners several --quotas off --budget-epsilon 4 --rounds-per-day 24';

  it('limits the window by the budget', async () => {
    const planned = await plan(options);
    expect(planned.at_limit_epsilon_in_window).toBe(planned.at_limit_epsilon_of_budget);
  });

  it('states no such limit in the budget mode event', async () => {
    const planned = await plan(`${options} --budget-protects event`);
    expect(planned.at_limit_epsilon_in_window).toBeCloseTo(toEpsilon(2 * 24 * 31 * ROUND_RHO), 2);
    expect(planned).not.toHaveProperty('at_limit_epsilon_of_budget');
  });
});
