import { type Measure } from '@secagg/schema';
import { gaussianFrom, uniform } from '@secagg/test-support/random';
import { type GroupStatistic } from './group-statistics';
import { FALSE_ALARM_RATE, judgeGroups } from './examine';

const random = uniform(6);
const gaussian = gaussianFrom(random);
const measures: readonly Measure[] = ['total_samples', 'success_rate', 'avg_latency'];

interface Scenario {
  readonly groups: number;
  readonly keys: number;
  /**
   * Between-group standard deviations in units of the noise. `common` is shared by all model–task pairs of a measure,
   * and `perPair` is specific to each pair.
   */
  readonly common?: number;
  readonly perPair?: number;
  /** Returns the offset added to a group's value, in units of its noise. */
  readonly lie?: (group: number, key: number, measure: Measure) => number;
}

/** Generates groups of 2 to 9 participants with values around 10. A single participant has noise 1. */
function makeStatistics({ groups, keys, common = 0, perPair = 0, lie = () => 0 }: Scenario): GroupStatistic[] {
  const sizes = Array.from({ length: groups }, () => 2 + Math.floor(8 * random()));
  return measures.flatMap((measure) => {
    const shared = sizes.map(() => common * gaussian());
    return Array.from({ length: keys }, (_, key) => ({
      key: `m:${key}`,
      measure,
      entries: sizes.map((size, position) => {
        const noise = 1 / Math.sqrt(size);
        return {
          position,
          size,
          noise,
          value: 10 + noise * (gaussian() + perPair * gaussian() + shared[position] + lie(position, key, measure)),
        };
      }),
    }));
  });
}

const flagged = (scenario: Scenario): number[] =>
  judgeGroups(makeStatistics(scenario), scenario.groups).flatMap((judgement, i) => (judgement.flagged ? [i] : []));
const rate = (scenario: Scenario, rounds: number): number =>
  Array.from({ length: rounds }, () => flagged(scenario).length).reduce((a, b) => a + b, 0) /
  (rounds * scenario.groups);

describe('the false alarm rate', () => {
  it.each([
    ['noise only', { groups: 11, keys: 12 }, FALSE_ALARM_RATE],
    ['noise only and one key', { groups: 11, keys: 1 }, FALSE_ALARM_RATE],
    ['noise only and 5 groups', { groups: 5, keys: 12 }, FALSE_ALARM_RATE],
    ['noise only and 21 groups', { groups: 21, keys: 12 }, FALSE_ALARM_RATE],
    ['independent variation per key', { groups: 11, keys: 12, perPair: 3 }, FALSE_ALARM_RATE],
    ['variation shared by all keys', { groups: 11, keys: 12, common: 1, perPair: 1 }, FALSE_ALARM_RATE],
    ['large variation between routers', { groups: 11, keys: 12, common: 3 }, 2 * FALSE_ALARM_RATE],
    ['large variation and one key', { groups: 11, keys: 1, common: 3 }, 4 * FALSE_ALARM_RATE],
    ['large variation and 7 groups', { groups: 7, keys: 12, common: 3 }, 4 * FALSE_ALARM_RATE],
  ])('stays within the documented bound with %s', (_name, scenario: Scenario, maxRate) => {
    expect(rate(scenario, 50)).toBeLessThanOrEqual(maxRate);
  });
});

describe('corrupted groups', () => {
  it.each([
    [
      'one group that shifts every key of a measure',
      { lie: (group: number, _key: number, measure: Measure) => (group === 4 && measure === 'success_rate' ? 5 : 0) },
      [4],
    ],
    [
      'one group that shifts a single key',
      { lie: (group: number, key: number) => (group === 2 && key === 3 ? 30 : 0) },
      [2],
    ],
    ['five groups that shift in the same direction', { lie: (group: number) => (group < 5 ? 15 : 0) }, [0, 1, 2, 3, 4]],
    [
      'five groups that shift in different directions',
      { lie: (group: number, key: number) => (group < 5 ? 15 * Math.sin(7 * group + key) : 0) },
      [0, 1, 2, 3, 4],
    ],
    ['five groups with extreme values', { lie: (group: number) => (group < 5 ? 1e12 : 0) }, [0, 1, 2, 3, 4]],
  ])('flags %s', (_name, lying, expected) => {
    for (let i = 0; i < 20; i++)
      expect(flagged({ groups: 11, keys: 12, ...lying })).toEqual(expect.arrayContaining(expected));
  });

  it('reports the most extreme statistic', () => {
    const judged = judgeGroups(
      makeStatistics({
        groups: 11,
        keys: 12,
        lie: (group, key, measure) => (group === 7 && key === 5 && measure === 'avg_latency' ? -40 : 0),
      }),
      11,
    );
    expect(judged[7].largest).toMatchObject({ key: 'm:5', measure: 'avg_latency' });
    expect(judged[7].largest?.deviation).toBeLessThan(-5);
    expect(judged[7].score).toBeGreaterThan(Math.max(...judged.filter((_, i) => i !== 7).map(({ score }) => score)));
  });
});

it('flags only the group that disagrees when there is no noise', () => {
  const statistics: GroupStatistic[] = [
    {
      key: 'm:a',
      measure: 'success_rate',
      entries: [0.5, 0.5, 0.5, 0.5, 0.7].map((value, position) => ({ position, value, size: 3, noise: 0 })),
    },
  ];
  expect(judgeGroups(statistics, 5).map((judgement) => judgement.flagged)).toEqual([false, false, false, false, true]);
  expect(judgeGroups(statistics, 5).every(({ score }) => Number.isFinite(score))).toBe(true);
});

it('flags no group when there are no statistics', () => {
  expect(judgeGroups([], 3)).toEqual([
    { score: 0, flagged: false },
    { score: 0, flagged: false },
    { score: 0, flagged: false },
  ]);
});
