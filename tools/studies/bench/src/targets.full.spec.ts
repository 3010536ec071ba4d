import { figures } from './figures';
import { type Floors } from './floors';
import { createResult, getUnit, judge } from './targets';

const createFloors = (slowdown: number): Floors => ({
  sign: 0.03125 * slowdown,
  verify: 0.0625 * slowdown,
  exchange: 0.0625 * slowdown,
  aes: 0.25 * slowdown,
  hash: 0.5 * slowdown,
  copy: 0.03125 * slowdown,
  allocate: 0.5 * slowdown,
  parse: 4 * slowdown,
  measureInsert: () => 0.0625 * slowdown,
});

function measure(name: string, value: number, slowdown = 1) {
  const benchmark = figures.find((figure) => figure.name === name);
  if (!benchmark) throw new Error(`unknown benchmark ${name}`);
  return createResult(benchmark, value, () => createFloors(slowdown), 12);
}

describe.each([
  ['router_contribution_d1024_ms', 4, 1.5],
  ['router_contribution_nonoise_d1024_ms', 4, 1.5],
  ['encrypt_reward_signal_pairs1_ms', 1.1, 1],
  ['encrypt_reward_signal_pairs84_ms', 2, 1.5],
  ['coordinator_contribution_d1024_ms', 2.1, 1.25],
  ['round_coordinator_cpu_n300_d1024_drop0_s', 3.4, 1.5],
  ['round_coordinator_cpu_n300_d1024_drop10_s', 3.4, 1.5],
  ['round_coordinator_cpu_n300_d1024_drop30_s', 3.4, 1.5],
  ['round_coordinator_cpu_n100_d100000_s', 4.5, 2],
  ['committee_member_cpu_n300_s', 4.5, 1.5],
  ['committee_member_cpu_n300_d100000_s', 1.8, 1.2],
  ['router_settle_n300_ms', 5, 1.5],
  ['router_settle_n5000_ms', 5, 1.5],
  ['verified_member_cpu_n300_d240_s', 4, 2],
  ['verified_member_cpu_n300_d1025_s', 4, 2],
])('%s', (name, limit, goal) => {
  it.each([0.25, 1, 8])('has the same verdicts on a machine %d times as slow', (slowdown) => {
    const floor = (measure(name, 0).floor as number) * slowdown;
    const ratios = [goal - 0.01, goal + 0.01, limit - 0.01, limit + 0.01];
    const verdicts = ratios.map((ratio) => judge(measure(name, ratio * floor, slowdown)));
    expect(verdicts).toEqual(['stretch', 'target', 'target', 'MISSED']);
  });
});

it('reports relative targets both in the unit and as ratios', () => {
  expect(measure('router_settle_n300_ms', 1)).toEqual({
    name: 'router_settle_n300_ms',
    value: 1,
    unit: 'ms',
    target: 2.5,
    stretch: 0.75,
    floor: 0.5,
    ratio: 2,
    target_ratio: 5,
    stretch_ratio: 1.5,
    checked: true,
  });
});

it('does not relax the memory target on a slow machine', () => {
  const result = measure('memory_growth_n100_n1000_mb', 38, 8);
  expect(result).toEqual({ name: result.name, value: 38, unit: 'MB', target: 30, stretch: 10, checked: true });
  expect(judge(result)).toBe('MISSED');
});

it('relaxes every limit on time on a slow machine', () => {
  const times = figures.map(({ name }) => name).filter((name) => ['ms', 's'].includes(getUnit(name)));
  expect(times).toContain('rank_p99_ms');
  expect(times.filter((name) => measure(name, 0, 2).target <= measure(name, 0, 1).target)).toEqual([]);
});

it('does not scale the fixed delay of a vector round', () => {
  const [fast, slow] = [measure('vector_pad_d100000_round_s', 7), measure('vector_pad_d100000_round_s', 8, 2)];
  expect(slow.ratio).toBeCloseTo(fast.ratio as number);
  expect(slow.target - 6).toBeCloseTo(2 * (fast.target - 6));
});

describe('the ingest rate', () => {
  const name = 'ingest_http_per_s';
  const { target, stretch } = measure(name, 0);

  it('prefers larger values', () => {
    const verdicts = [target - 1, target, stretch].map((rate) => judge(measure(name, rate), true));
    expect(verdicts).toEqual(['MISSED', 'target', 'stretch']);
  });

  it('has a lower limit on a slow machine', () => expect(measure(name, 0, 2).target).toBeCloseTo(target / 2));

  it('has a lower limit on a slow disk', () => {
    const benchmark = figures.find((figure) => figure.name === name) as (typeof figures)[number];
    const floors = { ...createFloors(1), measureInsert: () => 1 };
    expect(createResult(benchmark, 0, () => floors).target).toBeLessThan(target / 2);
  });
});
