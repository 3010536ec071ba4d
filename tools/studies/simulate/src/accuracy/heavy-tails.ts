/** Generates traffic for the accuracy study if no file is given. */
import { gaussianFrom, type Uniform } from '@secagg/test-support/random';
import { type RewardObservation } from '@secagg/schema';

const MODELS = 12;
const ROWS_PER_PAIR = 2000;
/** The standard deviation of the logarithm of each task's latency. */
const SPREADS = { chat: 0.4, code: 0.7, reasoning: 1 };

/** Returns log-normal latencies with medians from 0.3 to 300 s, and prices from 0.1 to 30 USD per million tokens. */
export function generateTraffic(random: Uniform): RewardObservation[] {
  const normal = gaussianFrom(random);
  return Array.from({ length: MODELS }).flatMap((_, m) => {
    const size = m / (MODELS - 1);
    return Object.entries(SPREADS).flatMap(([task, spread]) =>
      Array.from({ length: ROWS_PER_PAIR }, () => ({
        model: `model-${m}`,
        task,
        success: random() < 0.5 + 0.45 * size,
        latency_s: 0.3 * 1000 ** size * Math.exp(spread * normal()),
        quality: random() ** (1 - size / 2),
        cost_usd: 1e-4 * 300 ** size * Math.exp(0.3 * normal()),
        tokens: 1000,
        output_tokens: 500,
      })),
    );
  });
}
