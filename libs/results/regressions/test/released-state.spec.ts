import { buildRegressionReport } from '../src/report';
import { type RegressionState, trackRegressions } from '../src/track';
import { createRequests, History } from './history';

/** Release d4c6b0b7 stored this state after task x slowed from 4 to 9 s. The current rule raises no such alarm. */
const RELEASED: RegressionState = {
  round: 11,
  episodes: [
    {
      model: 'a',
      task: 'x',
      measure: 'latency',
      settings: 'sums,all,latency_samples,60.0',
      scale: 60,
      offset: 0,
      start: { round: 11, timeMs: 950400000 },
      detected: { round: 11, timeMs: 950400000 },
      baseline: {
        strata: [{ name: 'x', mean: 0.06666666599999999, count: 50000, variance: 222.2222177777777 }],
        rounds: 10,
        extra: 0,
        inflation: 1,
      },
      detectedFall: 0.08333333400000001,
      fall: { value: 0.08333333400000001, error: 0.0021421692013263356, expected: 0.06666666599999999 },
      unmeasured: 0,
    },
  ],
};

describe('with a stored latency alarm for one task', () => {
  it.each([
    ['continues to report it', 1, 9, { regressions: [{ task: 'x', start: { round: 11 } }] }],
    ['reports its recovery', 1, 4, { regressions: [], ended: [{ task: 'x', reason: 'recovered' }] }],
    ['ends it as a new level', 44, 9, { regressions: [], new_levels: [{ task: 'x' }] }],
  ])('%s', (_, laterRounds, laterLatency, expected) => {
    const history = new History();
    const others = ['a:y', 'a:z'].flatMap((key) => createRequests(key));
    const add = (count: number, latency: number): History =>
      history.add(count, [...createRequests('a:x', { latency }), ...others], { isExact: true });
    add(10, 4);
    add(1, 9);
    const { rounds } = add(laterRounds, laterLatency);
    expect(buildRegressionReport(rounds, trackRegressions(rounds, RELEASED))).toMatchObject(expected);
  });
});
