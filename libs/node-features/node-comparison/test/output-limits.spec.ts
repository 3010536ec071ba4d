import { readSample, type Sample } from '@secagg/comparison/logged-call';
import { listExpectedCalls } from '@secagg/comparison/run-comparison';
import { toBody } from '@secagg/comparison/endpoints/index';
import { computeMaxCost } from '@secagg/comparison/prices';
import { createPayload } from '@secagg/test-support/mock-gateway';

function createSample(changes: object): Sample {
  const sample = readSample({ ...createPayload(5), ...changes });
  if (typeof sample === 'string') throw new Error(`expected an eligible fixture, got ${sample}`);
  return sample;
}

describe('when a request has both output limits', () => {
  it('reserves the cost of the highest limit that is sent', () => {
    const sample = createSample({ model_parameters: { max_tokens: 100_000, max_completion_tokens: 16 } });
    const pairing = { baseline: 'usual', challenger: 'better', judge: 'judge', nonce: '0123456789ab' };
    const [{ request }] = listExpectedCalls(sample, pairing);
    const body = toBody(request);
    const tokens = Math.max(Number(body.max_tokens ?? 0), Number(body.max_completion_tokens ?? 0));
    const price = { inputUsdPerToken: 0, outputUsdPerToken: 1 };
    expect(computeMaxCost(price, request)).toBeGreaterThanOrEqual(tokens);
  });
});
