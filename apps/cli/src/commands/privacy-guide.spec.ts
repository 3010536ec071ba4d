/** Compares the numbers in the privacy guide with `privacy plan`, and with a separate conversion of rho. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { json } from '../../test/support/secagg';

const readPage = (path: string): string => readFileSync(join(__dirname, '../../../..', path), 'utf8');
const guide = readPage('docs/guide/privacy.md');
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

it('states the rho of a round, and the rounds that fit', () => {
  expect([ROUND_RHO, BUDGET_RHO].map(toEpsilon)).toEqual([expect.closeTo(0.5, 4), expect.closeTo(8, 3)]);
  expect(guide).toContain(`a rho of about ${ROUND_RHO.toFixed(4)}`);
  expect(guide).toContain(`covers ${Math.floor(BUDGET_RHO / ROUND_RHO)} rounds`);
  expect(guide).toContain(`a factor of ${Math.exp(0.5).toFixed(2)}`);
});

// The factors are derived in docs/design/privacy-analysis.md, "A changed request".
describe.each([
  ['--owners several', '--owners several', 2],
  ['--owners one', '--owners one', 14.75 / 6.9375],
  ['--input signals', '--owners several --input signals', 4],
])('for a busy router with %s', (label, options, factor) => {
  const [round, schedule, budget] = [ROUND_RHO, 124 * ROUND_RHO, BUDGET_RHO].map((rho) => toEpsilon(factor * rho));

  it('plans the epsilon of a round, the schedule and the budget', async () => {
    expect(await plan(options)).toMatchObject({
      changed_request_epsilon: expect.closeTo(round, 3),
      at_limit_epsilon_in_window: expect.closeTo(schedule, 2),
      at_limit_epsilon_of_budget: expect.closeTo(budget, 2),
      at_limit: expect.stringContaining(
        `${roundUp(schedule, 1)} over 124 rounds, and a budget of 8 stops the rounds at ${roundUp(budget, 1)};`,
      ),
    });
  });

  it('has the same values in the guide', () => {
    expect(guide).toContain(`\`${label}\` | ${roundUp(round, 2)} | ${roundUp(schedule, 1)} | ${roundUp(budget, 1)} |`);
  });
});

it('highlights the values of the recommended fleet', async () => {
  const planned = await plan('--owners several');
  const [round, budget] = [roundUp(planned.changed_request_epsilon, 2), roundUp(planned.at_limit_epsilon_of_budget, 1)];
  expect(guide).toContain(`ε = ${round} in a round, and up to ${budget} in 30 days`);
  expect(guide).toContain(`| 0.5 | ${roundUp(planned.epsilon_per_requester_in_window, 2)} | 8 |`);
  expect(readPage('README.md')).toMatch(new RegExp(`ε rises to ${round} .* then means ${budget}`));
});

it('bounds every question by the worst case of the analysis', () => {
  // A request changes its pair, and has the highest factor of one limit in both pairs.
  const [requests, signals] = [2.38, 4].map((factor) => toEpsilon(2 * factor * ROUND_RHO));
  expect(guide).toContain(`at most ${roundUp(requests, 1)}, or ${roundUp(signals, 2)} with signals`);
  expect(guide).toContain(`can reach ${roundUp(toEpsilon(64 * ROUND_RHO), 2)} or beyond`);
});

it('states the epsilon of two limits', () => {
  const [round, budget] = [ROUND_RHO, BUDGET_RHO].map((rho) => toEpsilon(16 * rho));
  expect(guide).toContain(`${roundUp(round, 2)} in a round and ${roundUp(budget, 1)} in 30 days`);
});

it('covers signals if the fleet has no signed layout', async () => {
  expect((await plan('--fleet-fields')).at_limit_epsilon_of_budget).toBeCloseTo(toEpsilon(4 * BUDGET_RHO), 2);
});

it('states the epsilon of a person with 50 requests', async () => {
  const planned = await plan('--owners several --requests-per-requester 50');
  expect(guide).toContain(`has an ε of about ${Math.round(planned.epsilon_per_requester)},`);
});

describe('when the schedule exceeds the budget', () => {
  const options = '--owners several --budget-epsilon 4 --rounds-per-day 24';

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
