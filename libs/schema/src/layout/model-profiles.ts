/** Summarises each model's cost and latency distribution over all tasks and several rounds. */
import { z } from 'zod';
import { type DecodeOptions } from './decode';
import { decodeHistogram, findHistogram, readKnotCounts } from './histogram';
import { withholdNoisyValues } from './noisy-values';
import { addRounds, decodeTotals, type NoisySums, type PoolableRound } from './pool-rounds';

export const modelProfileSchema = z.object({
  model: z.string(),
  total_samples: z.number(),
  cost: z.object({ value: z.number(), standard_error: z.number() }).optional().describe('In USD per token.'),
  latency_p50: z.number().optional(),
  latency_p95: z.number().optional(),
  latency_distribution: z
    .array(z.object({ latency_s: z.number(), share: z.number() }))
    .optional()
    .describe('The share of the requests near each latency. It is 0 if it cannot be distinguished from noise.'),
});
export type ModelProfile = z.infer<typeof modelProfileSchema>;

const getModel = (key: string): string => key.slice(0, key.lastIndexOf(':'));

function decodeDistribution(
  { fields }: PoolableRound['layout'],
  { sums, noiseVariance }: NoisySums,
): ModelProfile['latency_distribution'] {
  const histogram = findHistogram(fields, 'latency');
  if (!histogram) return undefined;
  const { knots, scale } = histogram;
  const estimate = decodeHistogram(knots, readKnotCounts(histogram, sums, 0), Math.sqrt(noiseVariance) / scale);
  return estimate?.shares.map((share, i) => ({ latency_s: knots[i], share }));
}

/** Lists the models that have enough requests in these compatible rounds, with the busiest first. */
export function profileModels(rounds: readonly PoolableRound[], header: DecodeOptions['header']): ModelProfile[] {
  const [{ layout }] = rounds;
  const totals = addRounds(rounds, (key) => `${getModel(key)}:all`);
  // With this unit, a noisy latency does not also remove the model's cost.
  const privacy = { unit: 'request' };
  const { signal, details } = withholdNoisyValues({ ...decodeTotals(layout, totals, header), privacy });
  const profiles = [...totals]
    .filter(([key]) => key in details)
    .map(([key, total]): ModelProfile => {
      const { total_samples, cost_efficiency: value } = signal.reward_signals[key];
      const { latency_p50, latency_p95, standard_errors: errors } = details[key];
      return {
        model: getModel(key),
        total_samples,
        cost: value === undefined ? undefined : { value, standard_error: errors.cost_efficiency ?? 0 },
        latency_p50,
        latency_p95,
        latency_distribution: decodeDistribution(layout, total),
      };
    });
  return profiles.sort((a, b) => b.total_samples - a.total_samples);
}
