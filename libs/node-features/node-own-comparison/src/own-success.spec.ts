import { type RoundLayout } from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { computeOwnSuccess } from './own-success';

describe('when a model fails only at one task', () => {
  it("separates the tasks of the gateway's part of a round", () => {
    const layout = { keys: ['m:chat', 'm:code'], fields: defaultFields(), max_requests_per_router: 10 } as RoundLayout;
    const rows = ['chat', 'chat', 'code'].map((task) => ({ model: 'm', task, success: task === 'chat', latency_s: 1 }));
    const source = { kind: 'sums', sums: accumulate(layout, rows).vector, noiseVariance: 0 } as const;
    const round = { round: 1, timeMs: 0, participants: 1, layout, source };
    expect(computeOwnSuccess([round], () => source.sums).pairs).toEqual([
      { model: 'm', task: 'chat', requests: 2, success_rate: expect.closeTo(1, 6) },
      { model: 'm', task: 'code', requests: 1, success_rate: expect.closeTo(0, 6) },
    ]);
  });
});
