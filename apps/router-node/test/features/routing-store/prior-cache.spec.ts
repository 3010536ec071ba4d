/** Tests that priors survive empty rounds and ageing, and that problems are reported. */
import { join } from 'node:path';
import { createTasks } from '@secagg/fixtures/tasks';
import { Database } from '@secagg/journal/sqlite';
import { type KnownRound } from '@secagg/node-feature/core-types';
import { PriorCache } from '@secagg/node-routing/beliefs/prior-cache';
import { PriorCalculator } from '@secagg/node-routing/beliefs/prior-calculator';
import { OwnRequests } from '@secagg/node-routing/store/own-requests';
import { type Prior, priorOptionsSchema } from '@secagg/priors';
import { TOTALS } from '@secagg/schema/internal/messages/total';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { type Node } from '../../../src/node';
import { type RoundsChange, VerifiedRounds } from '../../../src/worker/rounds/verified-rounds';
import { RoundFeed } from '../../../src/rounds/round-feed';
import { observationMigrations } from '../../../src/store/observations/observation-migrations';
import { RoundHistory } from '../../../src/store/router/round-history';
import { routerMigrations } from '../../../src/store/router/router-migrations';
import { useTestFolder } from '../../support/test-directory';

const directory = useTestFolder();
const NOW_MS = 1_800_000_000_000;
const DAY_MS = 86_400_000;
const fields = defaultFields();
const CLUSTER = 'ab'.repeat(16);
const KEY = 'm:t';

/** Builds a round in which only the first key has requests. By default, three quarters of them succeed. */
function round(
  number: number,
  {
    days = 0,
    requests = 0,
    keys = [KEY, 'n:t'],
    noise = 15,
    success = 0.75,
  }: Partial<Record<'days' | 'requests' | 'noise' | 'success', number>> & { keys?: string[] },
): KnownRound {
  const natural = { samples: requests, successes: success * requests, latency: 2 * requests };
  const sums = new Float64Array(keys.length * fields.length);
  fields.forEach(({ name, scale, centre_units }, i) => {
    sums[i] = natural[name as keyof typeof natural] * scale - centre_units * requests;
  });
  const noiseVariance = (noise * fields[0].scale) ** 2;
  return {
    cluster: CLUSTER,
    round: number,
    timeMs: NOW_MS - days * DAY_MS,
    participants: 10,
    epsilon: 1,
    isOfUse: requests > 5 * noise,
    isOurs: false,
    layout: { keys, fields },
    source: { kind: 'sums', layout: { keys, fields }, sums, noiseVariance },
  };
}

/** Returns the priors of a node that has verified these rounds in order and then restarted. */
async function computePriors(rounds: readonly KnownRound[], ownRequests: Record<string, number> = {}) {
  const router = Database.open(join(directory(), 'router.db'), routerMigrations);
  const observations = Database.open(join(directory(), 'observations.db'), observationMigrations);
  const history = new RoundHistory(router);
  for (const storedRound of rounds) history.put(storedRound, NOW_MS);
  const own = new OwnRequests(observations);
  const none = { count: 0, sum: 0, squares: 0 };
  const statistics = (count: number) => ({ count, successes: count, latency: none, quality: none, cost: none });
  for (const [key, count] of Object.entries(ownRequests))
    own.addByCaller(key, new Map([['', statistics(count)]]), NOW_MS);
  const verified = new VerifiedRounds();
  const node = { config: { cluster: CLUSTER, parentUrl: 'https://parent.example.org' }, tasks: createTasks() } as Node;
  const learnRounds = async (change: RoundsChange) => verified.learn(change);
  await new RoundFeed(node, history, { learnRounds }, jest.fn()).load();
  const maker = new PriorCalculator(own, () => verified);
  const cache = new PriorCache(
    priorOptionsSchema.parse({ half_life_hours: 72, age_limit_hours: 168, min_mass: 10 }),
    {
      priors: (request) => Promise.resolve(maker.part(request)),
      provisionalPriors: (request) => Promise.resolve(maker.computeProvisional(request)),
    },
    () => undefined,
    () => NOW_MS,
    createTasks(),
    {
      cluster: CLUSTER,
      fleetAdvice: 'follow',
      priorExploration: 0.5,
    },
  );
  const stop = new AbortController();
  const made = cache.changes.next(60_000, stop.signal);
  const running = cache.run(stop.signal);
  const provisional = (await cache.findPriors([KEY, 'not a key'])).get(KEY);
  await made;
  stop.abort();
  await running;
  router.close();
  observations.close();
  const { published, private: mine, choices } = cache.current as NonNullable<typeof cache.current>;
  const codes = ({ pack }: typeof mine) => pack.problems.map(({ code }) => code);
  const shown = ({ state, listed, success: { alpha, beta } }: Prior) => ({
    state,
    listed,
    mean: alpha / (alpha + beta),
  });
  const of = ({ pack }: typeof mine, key = KEY) => {
    const found = pack.priors.find(({ model, task }) => `${model}:${task}` === key);
    return found && shown(found);
  };
  return { published, mine, choices, codes, of, provisional: provisional && shown(provisional) };
}

const expectNearTrueRate = (found: { mean: number } | undefined): void => {
  expect(found?.mean).toBeGreaterThan(0.65);
  expect(found?.mean).toBeLessThan(0.85);
};

it.each<[string, KnownRound[], string[], string]>([
  ['a usable round', [round(1, { requests: 900 })], [], 'usable'],
  [
    'a usable round followed by an empty one',
    [round(1, { requests: 900, days: 1 }), round(2, {})],
    ['latest_round_empty'],
    'usable',
  ],
  ['rounds past the age limit', [round(1, { requests: 900, days: 9 })], ['rounds_too_old'], 'expired'],
  [
    'old rounds and an empty one',
    [round(1, { requests: 900, days: 9 }), round(2, {})],
    ['latest_round_empty', 'rounds_too_old'],
    'expired',
  ],
  [
    'a pause longer than the retention period',
    [round(1, { requests: 50_000, days: 35 })],
    ['rounds_too_old'],
    'expired',
  ],
  [
    'a catalogue that drops the key',
    [round(1, { requests: 900, days: 1 }), round(2, { requests: 900, keys: ['p:t', 'n:t'] })],
    [],
    'usable',
  ],
  [
    'an empty round with a different catalogue',
    [round(1, { requests: 900, days: 1 }), round(2, { keys: ['p:t'] })],
    ['latest_round_empty'],
    'usable',
  ],
])('retains private and published priors after %s', async (_, rounds, problems, state) => {
  const { mine, published, codes, of } = await computePriors(rounds);
  expect(codes(mine)).toEqual([...problems, 'no_own_requests']);
  // Published priors reveal nothing about this node.
  expect(codes(published)).toEqual(problems);
  const listed = rounds.at(-1)?.layout.keys.includes(KEY);
  for (const kind of [mine, published]) {
    expect(of(kind)).toMatchObject({ state, listed });
    expectNearTrueRate(of(kind));
  }
  expect(mine.pack.rounds).toHaveLength(rounds.length);
});

it('reports fully withheld rounds and combines their evidence', async () => {
  const few = Array.from({ length: 40 }, (_, i) => round(i + 1, { requests: 40, days: 1 }));
  const one = await computePriors(few.slice(0, 1));
  expect(one.codes(one.published)).toEqual(['no_usable_round']);
  expect(one.of(one.published)?.state).toBe('withheld');
  const all = await computePriors(few);
  expect(all.codes(all.mine)).toEqual(['no_usable_round', 'no_own_requests']);
  expect(all.of(all.mine)?.state).toBe('usable');
  expectNearTrueRate(all.of(all.mine));
});

it('reports missing rounds and names that the catalogue lacks', async () => {
  const none = await computePriors([]);
  expect([none.codes(none.mine), none.codes(none.published)]).toEqual([['no_round', 'no_own_requests'], ['no_round']]);
  const unknown = await computePriors([round(1, { requests: 900 })], { 'x:t': 50 });
  expect(unknown.codes(unknown.mine)).toEqual(['own_names_unlisted']);
  expect(unknown.mine.pack.problems[0].detail).toContain('has none of the names');
  expect(unknown.of(unknown.mine, 'x:t')).toMatchObject({ state: 'usable', listed: false });
  expectNearTrueRate(unknown.of(unknown.mine));
});

it('counts local requests before any round, only in private priors', async () => {
  const { mine, published, codes, of } = await computePriors([], { [KEY]: 40 });
  expect(codes(mine)).toEqual(['no_round']);
  expect(of(mine)).toMatchObject({ state: 'usable', listed: false });
  expect(mine.pack.priors.map(({ own_requests }) => own_requests)).toEqual([40]);
  expect(published.pack.priors).toEqual([]);
});

it('reports a name in use that the catalogue has dropped', async () => {
  const rounds = [round(1, { requests: 900, days: 1 }), round(2, { requests: 900, keys: ['p:t', 'n:t'] })];
  const { mine, codes, of } = await computePriors(rounds, { [KEY]: 60, 'p:t': 20 });
  expect(codes(mine)).toEqual(['own_names_unlisted']);
  expect(mine.pack.problems[0].detail).toContain('lacks some of the names');
  expect(of(mine)).toMatchObject({ state: 'usable', listed: false });
  expect(of(mine, 'p:t')).toMatchObject({ state: 'usable', listed: true });
});

it("includes other cohorts' totals only in private priors", async () => {
  const total = { ...round(7, { requests: 900, days: 1, keys: [KEY, 'new:t'] }), cluster: TOTALS };
  const { mine, published, codes, of } = await computePriors([round(7, {}), total]);
  expect(of(mine)).toMatchObject({ state: 'usable', listed: true });
  expectNearTrueRate(of(mine));
  expect(of(published)?.state).toBe('withheld');
  // Another cohort's catalogue can be arbitrarily long.
  expect([of(mine, 'new:t'), of(published, 'new:t')]).toEqual([undefined, undefined]);
  expect([mine.pack.rounds.length, mine.pack.totals?.length, published.pack.totals]).toEqual([1, 1, undefined]);
  expect(mine.pack.expires_at).not.toBeNull();
  expect(codes(mine)).toEqual(['no_usable_round', 'no_own_requests']);
});

it("reports the best model with and without the fleet's data", async () => {
  const fleet = round(1, { requests: 900, success: 0.97 });
  expect((await computePriors([])).choices).toEqual([]);
  const { choices } = await computePriors([fleet], { 'n:t': 1 });
  expect(choices).toEqual([
    {
      task: 't',
      alone: expect.objectContaining({ model: 'n', from: expect.stringContaining('1 own request') }),
      now: expect.objectContaining({ model: 'm', from: expect.stringContaining('1 round') }),
    },
  ]);
  const [{ alone, now }] = choices;
  expect(alone?.success.standard_deviation).toBeGreaterThan(3 * (now?.success.standard_deviation ?? 1));
});

describe('before the first complete set of priors is ready', () => {
  it('computes the requested priors from the stored rounds', async () => {
    const { provisional } = await computePriors([round(1, { requests: 900, days: 1 }), round(2, {})]);
    expect(provisional?.state).toBe('usable');
    expectNearTrueRate(provisional);
  });
});
