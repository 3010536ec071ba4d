import { accumulate, type RoundLayout } from '@secagg/schema';
import { buildSignedFields, createSignedLayout } from '@secagg/schema/internal';
import { buildTables } from './series';
import { type RoundSummary, summariseRound } from './summary';

const KEYS = ['a:general', 'b:general'];
const pairs = { models: ['a', 'b'], maxRequests: 2500, minimum: { routers: 3, requests: 400 } };
const fields = buildSignedFields(createSignedLayout({ pairs }));

function summarise(round: number, keys: string[], open: string[]): RoundSummary {
  const layout = { keys, fields, max_requests_per_router: 5000 } as RoundLayout;
  const rows = open.flatMap((model) =>
    Array.from({ length: 500 }, () => ({ model, task: 'general', success: true, latency_s: 2, quality: 0.8 })),
  );
  const source = { kind: 'sums', sums: accumulate(layout, rows).vector, noiseVariance: 1e10 } as const;
  return summariseRound({ round, timeMs: round, participants: 5, layout, source });
}

it('treats a closed pair like one that the catalogue lacks', () => {
  const build = (keys: string[]) => buildTables([summarise(1, keys, ['a']), summarise(2, KEYS, ['a', 'b'])]);
  const omitSummaries = (name: string, value: unknown): unknown =>
    name === 'rounds' ? undefined : value instanceof Map ? [...value] : value;
  expect(JSON.stringify(build(KEYS), omitSummaries)).toBe(JSON.stringify(build(['a:general']), omitSummaries));
});
