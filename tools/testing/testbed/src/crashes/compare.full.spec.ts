import { type PublishedResult } from '@secagg/protocol';
import { type FederatedRewardSignal } from '@secagg/schema';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { differences } from './run-round';

const fields = defaultFields({ latencyBoundSeconds: 4, unitsPerRequest: 65_536 });
const truth = {
  reward_signals: { 'r:s': { success_rate: 0.5, avg_latency: 1, total_samples: 10 } },
} as unknown as FederatedRewardSignal;
const result = (success_rate: number, avg_latency: number, standardError = 0): PublishedResult =>
  ({
    // With noise, the published value is clamped and can differ from the decrypted one.
    signal: {
      reward_signals: {
        'r:s': standardError > 0 ? { success_rate: 0.5, avg_latency: 1 } : { success_rate, avg_latency },
      },
    },
    details: {
      'r:s': {
        standard_errors: { success_rate: standardError, avg_latency: standardError },
        unclamped: { success_rate, avg_latency },
      },
    },
  }) as unknown as PublishedResult;

describe('comparing a result with the truth', () => {
  it.each([
    ['equal', result(0.5, 1), 0],
    ['within half a unit', result(0.5, 1.00001), 0],
    ['off by more than the resolution', result(0.5, 1.001), 1],
    ['a different success rate', result(0.51, 1), 1],
    ['within eight standard errors', result(0.5 + 7.9 * 0.01, 1, 0.01), 0],
    ['off by more than eight standard errors', result(0.5 + 8.2 * 0.01, 1, 0.01), 1],
  ])('classifies a result that is %s', (_what, published, problems) => {
    expect(differences(published, truth, fields)).toHaveLength(problems);
  });

  it('reports missing values', () => {
    expect(
      differences({ signal: { reward_signals: {} }, details: {} } as unknown as PublishedResult, truth, fields),
    ).toHaveLength(2);
  });
});
