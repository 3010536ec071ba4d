import { UnsafeDraw } from '@secagg/test-support/random';
import { Backlog, type Batch, countShared } from './backlog';
import { checkOpenings } from './openings';
import { MAX_REQUESTS_PER_PAIR } from './terms';

const [SHARED, OWN] = ['router-0:general', 'router-0:s0'];
const draw = (backlog: Backlog, router: string): Batch =>
  backlog.draw(new UnsafeDraw(router), router, [10, 10], { shared: 20 }) as Batch;

/** @param open the request count of each open pair */
function check(routers: number, presence: number, open: Record<string, number>): string[] {
  const backlog = new Backlog();
  const included = Array.from({ length: routers }, (_, i) => draw(backlog, `router-${i + 1}`));
  const entries = Object.entries(open).map(([key, total_samples]) => [key, { total_samples }] as const);
  const result = {
    signal: { reward_signals: Object.fromEntries(entries) },
    withheld: [SHARED, OWN].map((key) => ({ key, reason: key in open ? 'few_suppliers' : 'few_routers' })),
    presence: { [SHARED]: presence, [OWN]: 10 },
  };
  return checkOpenings('recommended', result as unknown as Parameters<typeof checkOpenings>[1], included);
}

describe('checking the openings of a round', () => {
  it('accepts a shared pair that three routers open', () => expect(check(3, 60, { [SHARED]: 60 })).toEqual([]));

  it('accepts a shared pair that two routers leave closed', () => expect(check(2, 40, {})).toEqual([]));

  it.each<[string, Parameters<typeof check>, string]>([
    ["one router's open pair", [3, 60, { [SHARED]: 60, [OWN]: 10 }], `${OWN} is open`],
    ['a pair that two routers open', [2, 40, { [SHARED]: 40 }], 'is open with a presence of 40'],
    ['a pair that three routers leave closed', [3, 60, {}], 'is closed with a presence of 60'],
    ['a wrong presence', [3, 61, { [SHARED]: 60 }], 'presence: expected 60, got 61'],
    ['a lost request', [3, 60, { [SHARED]: 59 }], 'total_samples: expected 60, got 59'],
  ])('detects %s', (_, round, problem) => expect(check(...round)).toEqual([expect.stringContaining(problem)]));
});

describe('checking the quality of the shared pair', () => {
  /** @param quality the published mean, or undefined if the measure is closed */
  function checkQuality(routers: readonly number[], quality?: number): string[] {
    const backlog = new Backlog();
    const included = routers.map((i) => draw(backlog, `router-${i}`));
    const result = {
      signal: { reward_signals: { [SHARED]: { total_samples: 60 } } },
      details: { [SHARED]: { unclamped: { quality_score: quality }, standard_errors: { quality_score: 0.01 } } },
      withheld: quality ? [] : [{ key: SHARED, measure: 'quality_score', reason: 'few_suppliers' }],
      presence: { [SHARED]: 60 },
    };
    return checkOpenings('recommended', result as unknown as Parameters<typeof checkOpenings>[1], included);
  }

  it('accepts a quality that two routers open', () => expect(checkQuality([0, 1, 2], 0.76)).toEqual([]));

  it('accepts a quality that one router leaves closed', () => expect(checkQuality([0, 2, 3])).toEqual([]));

  it.each<[string, Parameters<typeof checkQuality>, string]>([
    ["one router's open quality", [[0, 2, 3], 0.75], 'quality is open'],
    ['a quality that two routers leave closed', [[0, 1, 2]], 'quality is closed'],
    ['a wrong mean', [[0, 1, 2], 0.5], 'expected 0.75, got 0.5'],
  ])('detects %s', (_, round, problem) => expect(checkQuality(...round)).toEqual([expect.stringContaining(problem)]));
});

it("keeps a node's waiting batches within the limit per pair", () => {
  const backlog = new Backlog();
  expect(countShared([1, 2, 3, 4].map(() => draw(backlog, 'router-0')))).toBe(MAX_REQUESTS_PER_PAIR);
});
