import { type RoundLayout } from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { buildRegressionReport } from './report';
import { summariseRound } from './summary';

it('lists the 250 busiest pairs, and counts the other used ones', () => {
  const tasks = Array.from({ length: 260 }, (_, i) => `t${100 + i}`);
  const keys = tasks.map((task) => `m:${task}`);
  const layout = { keys, fields: defaultFields(), max_requests_per_router: 1000 } as RoundLayout;
  const rows = [...tasks.slice(8), 't359'].map((task) => ({ model: 'm', task, success: true, latency_s: 1 }));
  const source = { kind: 'sums', sums: accumulate(layout, rows).vector, noiseVariance: 0 } as const;
  const report = buildRegressionReport([summariseRound({ round: 1, timeMs: 0, participants: 5, layout, source })]);
  expect([report.pairs?.length, report.pairs?.[0].task, report.omitted_pairs]).toEqual([250, 't359', 2]);
});
