import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { epsilonToRho } from '@secagg/dp-noise';
import { json, secagg } from '../../../test/support/secagg';

const root = mkdtempSync(join(tmpdir(), 'secagg-vector-advice-'));
afterAll(() => rmSync(root, { recursive: true, force: true }));

const initArguments = (options: string, length = 640) => [
  ...['fleet', 'init', 'f', '--json', '--dir', join(mkdtempSync(join(root, 'fleet-')), 'fleet')],
  ...`--cluster eu --coordinator http://127.0.0.1:8400 --vector-length ${length} --l2-bound 1 ${options}`
    .trim()
    .split(' '),
];

describe('with a total epsilon and a number of rounds', () => {
  it('divides the budget, and prints the standard error', async () => {
    const made = await json(...initArguments('--unit example --max-participants 10 --budget-epsilon 8 --rounds 30'));
    const [{ privacy, vector, maxRounds }] = JSON.parse(readFileSync(String(made.coordinator), 'utf8')).clusters;
    expect(30 * privacy.rho).toBeCloseTo(epsilonToRho(8, 1e-6), 8);
    expect(maxRounds).toBe(30);
    expect(vector).toEqual({ length: 640, l2Bound: 1, maxExamples: 10_000 });
    // Three honest nodes supply the variance 1 / (2 rho), and ten contribute.
    expect(made.plan).toMatchObject({ rounds: 30, standard_error: { sum: 6.89, mean: 0.689 } });
  });

  it('states the calibration and suggests a minimum for the real fleet', async () => {
    expect(await json(...initArguments('--unit example --max-participants 10 --rounds 30'))).toMatchObject({
      plan: { calibrated_for: { participants: 5, colluders: 2 }, expected_spending: { share_of_budget: 0.375 } },
      warnings: [expect.stringMatching(/--min-participants 8 lowers .* from 6.89 to 4.87/)],
    });
  });

  it('does not warn about a plan for the real fleet', async () => {
    const made = await json(
      ...initArguments('--unit example --min-participants 8 --max-participants 10 --rounds 30 --every-s 10'),
    );
    expect(made.plan).toMatchObject({ standard_error: { sum: 4.87 }, expected_spending: { share_of_budget: 0.75 } });
    expect(made.warnings).toBeUndefined();
  });
});

it.each([
  ['', /exceeds any possible mean \(1\); use --unit example/],
  ['--unit example --round-s 2', /decline rounds of 2 s; pass --round-s 5/],
  ['--unit example --every-s 60', /can run out after 43 rounds \(43 minutes\)/],
  ['--unit example --rounds 5', /must raise maxRoundRho/],
])('warns about the options "%s"', async (options, warning) => {
  expect((await json(...initArguments(options))).warnings).toEqual([expect.stringMatching(warning)]);
});

it.each([
  ['', 640, undefined],
  ['', 100_000, undefined],
  ['--suites pad', 16_383, undefined],
  ['--suites pad', 16_384, 'rlwe-4096'],
  ['--suites rlwe-4096', 640, 'pad'],
  ['--suites rlwe-2048', 100_000, undefined],
  ['--sealing xwing', 100_000, undefined],
])('with "%s" and %i elements, recommends the suite %s', async (options, length, suite) => {
  const { warnings } = await json(...initArguments(options, length));
  expect(/the suite (\S+)/.exec(String(warnings))?.[1]).toBe(suite);
});

it.each([
  ['--decay 5', 'such as 0.02, 2% or 1/50'],
  ['--decay 0,02', 'such as 0.02, 2% or 1/50'],
  ['--decay 2% --rounds 5', 'mutually exclusive'],
  ['--decay 2% --unsafe-no-noise', 'mutually exclusive'],
  ['--max-examples 5', 'requires --unit example'],
  ['--rounds 5 --epsilon 1', 'mutually exclusive'],
  ['--unit example --budget-protects event', 'requires --unit request'],
])('rejects the options "%s"', async (options, problem) => {
  const { status, out, err } = await secagg(...initArguments(options));
  expect([status, out + err]).toEqual([2, expect.stringContaining(problem)]);
});
