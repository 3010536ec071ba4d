import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { gaussianFrom, uniform } from '@secagg/test-support/random';
import { History } from './history';
import { type Rows } from './noisy-sums';

const RUNS = 100;
const SPREAD = 0.6;
const REQUEST = { model: 'a', task: 'chat', success: true, quality: 0.7 };

describe.each([
  [1000, 0],
  [4800, 0],
  [4800, 6],
])('with %i log-normal latencies after %i empty rounds', (count, emptyRounds) => {
  it('displays an interval that covers the true mean', () => {
    const random = uniform(1);
    const gaussian = gaussianFrom(random);
    let covered = 0;
    for (let run = 0; run < RUNS; run++) {
      const median = 4 * 2 ** random();
      const rows: Rows = Array.from({ length: count }, () => [
        { ...REQUEST, latency_s: median * Math.exp(SPREAD * gaussian()) },
        1,
      ]);
      const options = { signed: createSignedLayout(), extraKeys: ['a:chat'] };
      const { all_models } = new History(`run ${run}`).add(emptyRounds, [], options).add(1, rows, options).report;
      const current = all_models.measures.find(({ measure }) => measure === 'latency')?.current;
      const mean = median * Math.exp(SPREAD ** 2 / 2);
      if (current && current.low <= mean && mean <= current.high) covered++;
    }
    expect(covered).toBeGreaterThanOrEqual(0.95 * RUNS);
  });
});
