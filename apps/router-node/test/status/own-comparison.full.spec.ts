/** Measures how often the comparison with other members is wrong, in seeded fleets with uneven traffic. */
import {
  createRoundSimulator,
  type FleetOptions,
  type SimulatedRound,
  type Traffic,
  type Workload,
} from '@secagg/fixtures/uneven-rounds';
import { compareWithOthers } from '@secagg/node-own-comparison/compare-with-others';
import { listLowerModels } from '@secagg/node-own-comparison/lower-models';
import { listSlowerPairs } from '@secagg/node-own-comparison/slower-pairs';
import { type OwnComparison, type OwnDifference } from '@secagg/schema/internal/own-values';

const TASKS = [
  { success: 0.98, quality: 0.9, latency: 1, cost: 2e-6 },
  { success: 0.88, quality: 0.3, latency: 15, cost: 2e-5 },
  { success: 0.95, quality: 0.7, latency: 4, cost: 5e-6 },
];
const HARD = 1;
/** The relative traffic in the four rounds of a day. */
const LOADS = [0.3, 1, 4, 1];
const PEAK = 2;

type Changes = (situation: { isOwn: boolean; router: number; task: number; load: number }) => Partial<Traffic>;

const vary =
  (getChanges: Changes): Workload =>
  (router, task, round) => ({
    ...TASKS[task],
    requests: 1000,
    scored: 0.1,
    priced: 1,
    ...getChanges({ isOwn: router === 0, router, task, load: LOADS[round % 4] }),
  });

const oppositeMix: Changes = ({ isOwn, task }) => ({ requests: (isOwn ? [2000, 500, 0] : [500, 2000, 0])[task] });
const sharedOutage: Changes = ({ isOwn, task, load }) => ({
  requests: load * (isOwn ? 400 : 2500),
  ...(load === LOADS[PEAK] && { success: 0.7, latency: 3 * TASKS[task].latency, quality: 0.2 }),
});
/** One router is very busy, and the quieter pairs are closed at night. */
const equalMix: Changes = ({ router, task, load }) => ({
  requests: [600, 200, 100][task] * load * (router === 1 ? 20 : 1),
});

const EQUAL_MEMBERS: Record<string, [Changes, Omit<FleetOptions, 'input'>?]> = {
  'closed pairs': [equalMix],
  'opposite mixes': [oppositeMix],
  'a shared outage': [sharedOutage],
  'a shared outage with a low limit': [sharedOutage, { requestsPerPair: 1000, quotas: false }],
  'a small member with a rare slow task': [({ isOwn, task }) => ({ requests: isOwn ? [100, 5, 0][task] : 2500 })],
  'a few timeouts and expensive requests': [({ isOwn }) => ({ requests: isOwn ? 600 : 2500, outliers: 0.02 })],
  'a large member': [({ isOwn, load }) => ({ requests: isOwn ? 20_000 : 200 * load })],
  'few scores and prices': [({ isOwn }) => (isOwn ? { scored: 0.003, priced: 0.01 } : { scored: 0.03, priced: 0.1 })],
  'a task that only the member scores and prices': [
    ({ isOwn, task }) => (!isOwn && task === HARD ? { scored: 0, priced: 0 } : { scored: 1 }),
  ],
  'a task that the others rarely use': [
    ({ isOwn, task }) => ({ requests: isOwn ? 1000 : [300, 10, 0][task] }),
    { owners: 'one' },
  ],
};

/**
 * The median widths of release 0.13.0's intervals, which were not weighted, for the rounds of the test below. Its
 * intervals for the latency and cost of signals were too narrow, so they are no reference.
 */
const RELEASED_WIDTHS: Record<FleetOptions['input'], Record<string, number>> = {
  requests: { success_rate: 0.0138, quality_score: 0.1, latency_p50: 1.31, cost_efficiency: 0.0000039, speed_p50: 147 },
  signals: { success_rate: 0.0141, quality_score: 0.103 },
};

const readPart = ({ part }: SimulatedRound): Float64Array => part;
const compare = (rounds: SimulatedRound[]) => compareWithOthers('m', rounds, readPart).differences;
const compareTasks = (rounds: SimulatedRound[]) => compareWithOthers('m', rounds, readPart).tasks;
/** Lists the tasks in which a quantity is clearly higher (1) or lower (-1) at the gateway. */
const listClearTasks = (tasks: OwnComparison['tasks'], quantity: string, sign: number): string[] =>
  tasks
    .filter(({ differences }) => differences[quantity]?.is_clear && Math.sign(differences[quantity].value) === sign)
    .map(({ task }) => task)
    .sort();
const repeat = <Result>(length: number, run: () => Result): Result[] => Array.from({ length }, run);
const findShare = <Item>(items: Item[], test: (item: Item) => boolean): number =>
  items.filter(test).length / items.length;
const coversZero = ({ low, high }: OwnDifference): boolean => (low ?? 0) <= 0 && (high ?? 0) >= 0;

describe.each([
  ['requests', ['success_rate', 'quality_score', 'latency_p50', 'cost_efficiency', 'speed_p50']],
  ['signals', ['success_rate', 'quality_score', 'avg_latency', 'cost_efficiency']],
] as const)('with %s', (input, quantities) => {
  describe('if the members are equal', () => {
    const results = new Map<string, OwnComparison[]>();

    // Each week yields a weekly view, seven daily ones and seven single rounds at different hours.
    beforeAll(() => {
      for (const [name, [changes, options]] of Object.entries(EQUAL_MEMBERS)) {
        const simulate = createRoundSimulator(name, { input, ...options });
        const views = repeat(10, () => simulate(28, vary(changes))).flatMap((week) => [
          week,
          ...[0, 1, 2, 3, 4, 5, 6].flatMap((day) => [week.slice(4 * day, 4 * day + 4), [week[3 * day]]]),
        ]);
        results.set(
          name,
          views.map((rounds) => compareWithOthers('m', rounds, readPart)),
        );
      }
    });

    it.each(quantities)('marks at most one in a hundred differences of %s', (quantity) => {
      const differences = [...results.values()].flat().flatMap((result) => result.differences[quantity] ?? []);
      expect(differences.length).toBeGreaterThan(800);
      expect(findShare(differences, ({ is_clear }) => is_clear)).toBeLessThanOrEqual(0.01);
      expect(findShare(differences, coversZero)).toBeGreaterThan(0.94);
    });

    it.each(quantities.filter((quantity) => /latency|speed/.test(quantity)))(
      'marks %s anywhere in at most one in a hundred comparisons',
      (quantity) => {
        const isMarked = (result: OwnComparison): boolean =>
          [result, ...result.tasks].some(({ differences }) => differences[quantity]?.is_clear);
        const compared = [...results.values()]
          .flat()
          .filter(({ tasks }) => tasks.some((task) => quantity in task.differences));
        expect(compared.length).toBeGreaterThan(800);
        expect(findShare(compared, isMarked)).toBeLessThanOrEqual(0.01);
      },
    );

    it('labels no row as slower', () => {
      const labels = Object.entries(EQUAL_MEMBERS).flatMap(([name, [changes, options]]) => {
        const simulate = createRoundSimulator(name, { input, ...options });
        return repeat(10, () => listSlowerPairs(simulate(4, vary(changes)), readPart)).flat();
      });
      expect(labels).toEqual([]);
    });

    it.each(Object.keys(EQUAL_MEMBERS))('covers zero with %s', (name) => {
      for (const quantity of quantities) {
        const misses = findShare(
          results.get(name)!,
          ({ differences }) => quantity in differences && !coversZero(differences[quantity]),
        );
        expect(misses).toBeLessThan(0.1);
      }
    });
  });

  describe('if the member is worse, but sends more of the easy task', () => {
    function simulateDays(length: number, worsen: (task: (typeof TASKS)[number]) => Partial<Traffic>) {
      const simulate = createRoundSimulator('loss', { input });
      const workload = vary((situation) => ({
        ...oppositeMix(situation),
        // Each task needs this many scores to pass the minimum of signals.
        ...(input === 'signals' && { scored: 0.2 }),
        ...(situation.isOwn && worsen(TASKS[situation.task])),
      }));
      return repeat(length, () => simulate(4, workload));
    }

    it('notes a loss of four points of success', () => {
      const days = simulateDays(100, ({ success }) => ({ success: success - 0.04 }));
      const isNoted = (rounds: SimulatedRound[]) =>
        listLowerModels(rounds, readPart).at(0)?.measures[0] === 'success_rate';
      expect(findShare(days, isNoted)).toBeGreaterThanOrEqual(0.95);
    });

    it('marks the losses in the other measures', () => {
      const days = simulateDays(20, ({ quality, latency, cost }) => ({
        quality: quality - 0.2,
        latency: 4 * latency,
        cost: 2 * cost,
      }));
      const results = days.map(compare);
      for (const quantity of quantities.slice(1)) {
        const sign = quantity === 'quality_score' || quantity === 'speed_p50' ? -1 : 1;
        const found = findShare(results, (result) => result[quantity].is_clear && sign * result[quantity].value > 0);
        expect([quantity, found >= 0.95]).toEqual([quantity, true]);
      }
    });
  });

  it('widens the intervals of equal mixes by at most a fifth', () => {
    const simulate = createRoundSimulator('widths', { input });
    const results = repeat(41, () => compare(simulate(4, vary(equalMix))));
    for (const [quantity, released] of Object.entries(RELEASED_WIDTHS[input])) {
      const widths = results.map(({ [quantity]: { low, high } }) => (high ?? Infinity) - (low ?? -Infinity));
      expect(widths.sort((a, b) => a - b)[20] / released).toBeLessThanOrEqual(1.2);
    }
  });

  it('compares a week with 50 scores per pair and round', () => {
    // A minimum per measure would leave so few scores encrypted.
    const simulate = createRoundSimulator('scores', { input, owners: 'one' });
    const results = repeat(20, () =>
      compare(
        simulate(
          28,
          vary(() => ({ scored: 50 / 6000 })),
        ),
      ),
    );
    expect(findShare(results, (result) => 'quality_score' in result)).toBeGreaterThanOrEqual(0.95);
  });
});

describe.each([
  ['requests', 'latency_p50'],
  ['signals', 'avg_latency'],
] as const)('with %s, 1,000 requests per pair and round, and tasks of 1 s and 12 s', (input, latency) => {
  const MEDIANS = [1, 12, 4];

  /** @param factors how much slower the member is in each task. The other tasks have no traffic. */
  function simulate(length: number, rounds: number, factors: readonly number[], outliers = 0): SimulatedRound[][] {
    const simulateRounds = createRoundSimulator('slower', { input });
    const workload = vary(({ isOwn, task }) =>
      task < factors.length
        ? { ...TASKS[0], latency: MEDIANS[task] * (isOwn ? factors[task] : 1), outliers }
        : { requests: 0 },
    );
    return repeat(length, () => simulateRounds(rounds, workload));
  }

  it.each([
    ['twice as slow in both tasks', [2, 2], ['chat', 'code']],
    ['four times as slow in one of three tasks', [1, 4, 1], ['code']],
  ])('finds a member that is %s', (_, factors, expected) => {
    const weeks = simulate(20, 28, factors).map(compareTasks);
    const findRate = (quantity: string, sign: number): number =>
      findShare(weeks, (tasks) => listClearTasks(tasks, quantity, sign).join() === expected.join());
    expect(findRate(latency, 1)).toBeGreaterThanOrEqual(0.95);
    if (input === 'requests') expect(findRate('speed_p50', -1)).toBeGreaterThanOrEqual(0.95);
  });

  it.each([
    ['twice as slow in one task', [2, 1], ['chat']],
    ['four times as slow in one of three tasks', [1, 4, 1], ['code']],
    ['slightly slower', [1.3, 1.3], []],
    ['faster', [0.25, 0.25], []],
  ])('labels the right rows of a member that is %s', (_, factors, expected) => {
    const labels = simulate(40, 4, factors).map((rounds) => listSlowerPairs(rounds, readPart).map(({ task }) => task));
    const share = findShare(labels, (tasks) => tasks.join() === expected.join());
    expect(share).toBeGreaterThanOrEqual(input === 'requests' ? 0.95 : 0.8);
  });

  it('rarely marks an equal member if 2% of the requests are outliers', () => {
    const days = simulate(200, 4, [1], 0.02).map((rounds) => compareWithOthers('m', rounds, readPart));
    for (const quantity of [latency, 'cost_efficiency']) {
      const isMarked = (day: OwnComparison): boolean =>
        [day, ...day.tasks].some(({ differences }) => differences[quantity]?.is_clear);
      expect(findShare(days, ({ differences }) => quantity in differences)).toBe(1);
      expect(findShare(days, isMarked)).toBeLessThanOrEqual(0.01);
    }
  });
});

describe('with signals, 1,000 requests per round, and a mean latency of 1 s at the others', () => {
  /** The simulated mean is this multiple of the median. */
  const MEAN_FACTOR = 1.208;

  function findRate(latency: number, rounds: number, length: number): number {
    const simulate = createRoundSimulator('slightly slower', { input: 'signals' });
    const workload = vary(({ isOwn, task }) =>
      task === 0 ? { latency: (isOwn ? latency : 1) / MEAN_FACTOR } : { requests: 0 },
    );
    const views = repeat(length, () => compareTasks(simulate(rounds, workload)));
    return findShare(views, (tasks) => listClearTasks(tasks, 'avg_latency', 1).length > 0);
  }

  it('finds 1.5 s in a week', () => expect(findRate(1.5, 28, 20)).toBeGreaterThanOrEqual(0.95));

  it('finds 2 s in a day, but usually not 1.5 s', () => {
    expect(findRate(2, 4, 50)).toBeGreaterThanOrEqual(0.9);
    expect(findRate(1.5, 4, 50)).toBeLessThan(0.3);
  });
});

it('has no bias if the noise rivals the requests', () => {
  const simulate = createRoundSimulator('quiet', { input: 'requests', owners: 'one' });
  const workload = vary(({ isOwn }) => ({ requests: isOwn ? 50 : 10, success: 0.85 }));
  const values = repeat(20, () => compare(simulate(100, workload)).success_rate.value);
  expect(Math.abs(values.reduce((sum, value) => sum + value) / values.length)).toBeLessThan(0.015);
});
