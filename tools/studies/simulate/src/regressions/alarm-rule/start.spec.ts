import { createPair, History } from './history';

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
