import { type RewardObservation } from '@secagg/schema';
import { createAccuracyRounds } from './fleet';

const requests = Array.from({ length: 5 }, (_, r) =>
  Array.from({ length: 40 }, (_, i): RewardObservation => ({
    model: 'm',
    task: `t${i % 8}`,
    success: (i + r) % 3 > 0,
    latency_s: 1 + r,
    cost_usd: 0.001,
    tokens: 100,
  })),
);

it('achieves the requested epsilon and noise', () => {
  const runRound = createAccuracyRounds({ requests, seed: 'spec' });
  const rounds = [runRound(0.5), runRound(4)];
  expect(rounds.map((round) => round.result.participants?.length)).toEqual([5, 5]);
  expect(rounds.map((round) => round.result.privacy.epsilon)).toEqual([expect.closeTo(0.5, 6), expect.closeTo(4, 6)]);
  // Allow 6 standard deviations of the mean of at least 40 chi-square variables, one per coordinate.
  for (const { noiseRatio } of rounds) expect(Math.abs(noiseRatio - 1)).toBeLessThan(6 * Math.sqrt(2 / 40));
  const { counts, result } = rounds[1];
  for (const { model, task } of requests[0])
    expect(Math.abs(Number(counts.get(`${model}:${task}`)) - 25)).toBeLessThan(6 * (result.signal.noise_scale ?? 0));
});
