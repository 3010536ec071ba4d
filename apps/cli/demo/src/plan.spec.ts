import { type RewardObservation } from '@secagg/schema';
import { parseOptions } from './options';
import { makePlan } from './plan';

const createRows = (models: number): RewardObservation[] =>
  Array.from({ length: models }, (_, i) => ({ model: `m${i}`, task: 'general', success: true, latency_s: 70 }));

describe('with more pairs than proofs support', () => {
  it('signs the pairs without proofs', () => {
    const { pairs } = makePlan(createRows(513), parseOptions([])).layout;
    expect(pairs.models).toHaveLength(513);
    expect(pairs.proofs).toBe(false);
  });
});

describe('with more pairs than quotas fit', () => {
  it("lets a node contribute all of its router's rows", () => {
    const { layout, nodeLimits } = makePlan(createRows(2100), parseOptions([]));
    expect(layout.pairs.quota).toBeUndefined();
    expect(nodeLimits.maxRequestsPerRound).toBe(300);
  });
});

describe('without noise', () => {
  it('has linear fields that clip no row', () => {
    const plan = makePlan(createRows(2), parseOptions(['--unsafe-no-noise']));
    expect(plan).toMatchObject({ layout: { input: 'signals', max_latency_ms: 70_000 }, rowsPastBounds: 0 });
  });
});
