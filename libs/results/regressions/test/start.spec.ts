import { trackRegressions } from '../src/track';
import { createPair, createRequests, History } from './history';

const EXACT = { isExact: true };

/** Adds one round for each net win rate. The standard error of a round is 0.012. */
const addRounds = (history: History, ...leads: number[]): History =>
  leads.reduce((result, lead) => result.add(1, createPair('a', 'b', lead), EXACT), history);

describe('if the seven rounds before a loss in round 28 were slightly low', () => {
  const start = (lead: number): History =>
    new History().add(20, createPair('a', 'b'), EXACT).add(7, createPair('a', 'b', lead), EXACT);

  it('reports the true start, although only a longer window raises the alarm', () =>
    expect(addRounds(start(-0.013), -0.049).report.regressions).toMatchObject([
      { start: { round: 28 }, change: { value: expect.closeTo(-0.046, 2) } },
    ]));

  it('corrects an early start once later rounds show the size', () => {
    const history = addRounds(start(-0.0145), -0.04);
    expect(history.report.regressions[0].start.round).toBeLessThan(26);
    expect(history.add(6, createPair('a', 'b', -0.04), EXACT).report.regressions).toMatchObject([
      { start: { round: 28 }, change: { value: expect.closeTo(-0.04, 2) } },
    ]);
  });
});

it('retains the start if the loss grows later', () => {
  const history = addRounds(new History().add(20, createPair('a', 'b'), EXACT), -0.03, -0.03, -0.03, -0.5, -0.5);
  expect(history.report.regressions).toMatchObject([{ start: { round: 21 } }]);
});

it('reports the same start and size after the recovery', () => {
  const history = new History().add(20, createPair('a', 'b'), EXACT).add(7, createPair('a', 'b', -0.013), EXACT);
  expect(addRounds(history, -0.049, 0.1).report.ended).toMatchObject([
    { start: { round: 28 }, change: { value: expect.closeTo(-0.049, 2) } },
  ]);
});

describe('with 100 requests a round, and ten healthy rounds', () => {
  const run = (...rates: number[]): History =>
    [...new Array<number>(10).fill(0.99), ...rates].reduce(
      (history, success) => history.add(1, createRequests('a:x', { count: 100, success }), EXACT),
      new History(),
    );

  it('reports a second outage after one that began gradually', () =>
    expect(run(0.92, 0.8, 0.8, 0.8, 0.8, 0.99, 0.99, 0.99, 0.99, 0.8).report.regressions).toMatchObject([
      { measure: 'success', start: { round: 20 } },
    ]));

  it('retains the start if the loss doubles after the alarm', () =>
    expect(run(0.92, 0.92, 0.92, 0.8, 0.8, 0.8, 0.8).report.regressions).toMatchObject([
      { start: { round: 11 }, detected: { round: 13 } },
    ]));

  it('never moves the start into the frozen baseline', () => {
    const { rounds, report } = run(0.96, 0.92, 0.92, 0.92, 0.92, 0.96, 0.96);
    expect(report.regressions[0].start.round).toBeGreaterThan(trackRegressions(rounds).episodes[0].baseline.rounds);
  });
});
