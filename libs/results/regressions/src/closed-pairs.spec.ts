import { type RoundLayout } from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { buildSignedFields, createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { buildRegressionReport } from './report';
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

describe('with a minimum per measure', () => {
  const terms = { ...pairs, quotas: true, maxScores: 250, minimum: { ...pairs.minimum, measures: {} } };
  const layout = { keys: ['a:general'], fields: buildSignedFields(createSignedLayout({ pairs: terms })) };

  /** Four routers have this many scores each. Without scores, quality is closed. */
  function summariseScores(scores: number): RoundSummary['columns'] {
    const request = { model: 'a', task: 'general', success: true, latency_s: 2 };
    const rows = Array.from({ length: 500 }, (_, i) => ({ ...request, ...(i < scores && { quality: 0.8 }) }));
    const { vector } = accumulate({ ...layout, max_requests_per_router: 5000 } as RoundLayout, rows);
    const source = { kind: 'sums', sums: vector.map((units) => 4 * units), noiseVariance: 532_000 ** 2 } as const;
    return summariseRound({ round: 1, timeMs: 1, participants: 5, layout, source }).columns;
  }

  it('has no count for a closed measure of an open pair', () => {
    expect(summariseScores(0)).toMatchObject({ success: { counts: [2000] }, quality: { counts: [null] } });
  });

  it('lowers a count of scores that barely passed the threshold', () => {
    expect(summariseScores(87).quality?.counts[0]).toBeLessThan(4 * 87 - 48);
    expect(summariseScores(250).quality?.counts).toEqual([1000]);
  });
});

describe('after 20 rounds with an easy and a hard task', () => {
  const layout = { keys: ['a:easy', 'a:hard'], fields, max_requests_per_router: 50_000 } as RoundLayout;

  /** A count of zero leaves the pair closed. */
  function summariseTasks(easy: number, hard: number): RoundSummary {
    const rows = [
      ...Array.from({ length: easy }, () => ({ model: 'a', task: 'easy', success: true, latency_s: 1, quality: 0.9 })),
      ...Array.from({ length: hard }, (_, i) => ({
        model: 'a',
        task: 'hard',
        success: i % 2 > 0,
        latency_s: 9,
        quality: 0.4,
      })),
    ];
    const source = { kind: 'sums', sums: accumulate(layout, rows).vector, noiseVariance: 1e11 } as const;
    return summariseRound({ round: 0, timeMs: 0, participants: 5, layout, source });
  }

  function report(easy: number, hard: number) {
    const [usual, recent] = [summariseTasks(12_000, 1200), summariseTasks(easy, hard)];
    const rounds = Array.from({ length: 24 }, (_, i) => ({ ...(i < 20 ? usual : recent), round: i + 1, timeMs: i }));
    return buildRegressionReport(rounds);
  }

  it.each([
    ['the easy task closes', 0, 1200],
    ['both tasks close', 0, 0],
  ])('reports no regression and no collapse if %s', (_, easy, hard) => {
    expect(report(easy, hard)).toMatchObject({ regressions: [], ended: [], collapsed_traffic: [] });
  });

  it('reports the collapse of the task that remains open', () => {
    expect(report(1200, 0).collapsed_traffic).toMatchObject([{ model: 'a', usual_requests: 12_000 }]);
  });
});
