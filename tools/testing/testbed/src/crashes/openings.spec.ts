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
  const included = Array.from({ length: routers }, (_, i) => draw(backlog, `router-${i}`));
  const entries = Object.entries(open).map(([key, total_samples]) => [key, { total_samples }] as const);
  const result = {
    signal: { reward_signals: Object.fromEntries(entries) },
    withheld: [SHARED, OWN].filter((key) => !(key in open)).map((key) => ({ key, reason: 'few_routers' })),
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

it("keeps a node's waiting batches within the limit per pair", () => {
  const backlog = new Backlog();
  expect(countShared([1, 2, 3, 4].map(() => draw(backlog, 'router-0')))).toBe(MAX_REQUESTS_PER_PAIR);
});
