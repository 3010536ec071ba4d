import {
  createLayout,
  createSignedRoundLayout,
  planShareVariance,
  type Rows,
  sumRows,
} from '@secagg/fixtures/noisy-round';
import { unsafeSeededRandom } from '@secagg/test-support/random';
import { priorOf, priorOptionsSchema, type RoundEvidence } from '@secagg/priors';

const KEY = 'm:t';
const HISTOGRAMS = createSignedRoundLayout([KEY]);

const createRows = (latency: number, count = 4800): Rows =>
  [0.5, 1.5].map((factor) => [
    { model: 'm', task: 't', success: true, latency_s: factor * latency, cost_usd: 3e-8, tokens: 1 },
    count / 2,
  ]);

function createRound(round: number, rows: Rows, layout = HISTOGRAMS, own?: Rows): RoundEvidence {
  const random = unsafeSeededRandom(`round ${round}`);
  const summed = sumRows(layout, [...rows, ...(own ?? [])], 6 * planShareVariance(layout, 5), random);
  const source = { ...summed, layout, own: own && sumRows(layout, own, 0, random).sums };
  return { cluster: 'c', round, timeMs: round * 3_600_000, participants: 6, epsilon: 0.5, source };
}

const estimate = (rounds: RoundEvidence[]) =>
  priorOf(KEY, { rounds, nowMs: rounds.length * 3_600_000, isListed: true }, priorOptionsSchema.parse({}));

describe('priors from histograms', () => {
  it.each([0.1, 4, 574])('estimate a latency of %f s and a low cost', (latency) => {
    const prior = estimate([createRound(1, createRows(latency))]);
    expect(Number(prior.latency_s?.mean) / latency).toBeCloseTo(1, 1);
    expect(Number(prior.cost_usd_per_token?.mean) / 3e-8).toBeCloseTo(1, 1);
  });

  it('add up rounds that are too small by themselves', () => {
    const rounds = Array.from({ length: 40 }, (_, i) => createRound(i + 1, createRows(4, 80)));
    expect(estimate(rounds.slice(0, 1)).latency_s).toBeNull();
    expect(Math.abs(Number(estimate(rounds).latency_s?.mean) - 4)).toBeLessThan(0.8);
  });

  it("subtract the router's own contribution", () => {
    expect(estimate([createRound(1, createRows(2), HISTOGRAMS, createRows(100))]).latency_s?.mean).toBeCloseTo(2, 0);
  });

  it('retain earlier rounds after an upgrade, except for their clipped latency', () => {
    const prior = estimate([createRound(1, createRows(574), createLayout([KEY])), createRound(2, createRows(574))]);
    expect(prior.rounds).toBe(2);
    expect(Number(prior.latency_s?.mean) / 574).toBeCloseTo(1, 1);
  });
});
