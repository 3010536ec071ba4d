import { type ModelProfile } from '@secagg/schema/internal/layout/model-profiles';
import { type OwnComparison, type OwnDifference } from '@secagg/schema/internal/own-values';
import { listComparisonRows, listUncomparedTasks } from './comparison-rows';

const createProfile = (success: number, latency: number): ModelProfile => ({
  model: 'm',
  total_samples: 500,
  estimates: {
    success_rate: { value: success, error: 0.01, low: success - 0.02, high: success + 0.02 },
    avg_latency: { value: latency, error: 0.1, low: latency - 0.2, high: latency + 0.2 },
  },
});

const createMix = (own: ModelProfile, others: ModelProfile) =>
  Object.fromEntries(
    Object.entries(own.estimates!).map(([name, { value }]) => [
      name,
      { own: { value }, others: others.estimates![name] },
    ]),
  );

const listRows = (
  differences: Record<string, OwnDifference>,
  mix = createMix(createProfile(0.9, 2), createProfile(0.96, 5)),
  tasks: OwnComparison['tasks'] = [],
) =>
  listComparisonRows({
    model: 'm',
    rounds: [1],
    own: createProfile(0.7, 9),
    others: createProfile(0.6, 1),
    common_mix: mix,
    differences,
    tasks,
  });

it('marks a lower success rate as worse, and a lower latency as better', () =>
  expect(
    listRows({
      success_rate: { value: -0.06, low: -0.088, high: -0.032, is_clear: true },
      avg_latency: { value: -3, low: -3.28, high: -2.72, is_clear: true },
    }),
  ).toMatchObject([
    { own: { text: '90' }, difference: { text: '−6 (−9 to −3)' }, badge: { isWorse: true } },
    { others: { text: '5.0 ± 0.2' }, difference: { text: '−3.0 (−3.3 to −2.7)' }, badge: { isWorse: false } },
  ]));

it("shows the gateway's clipped latency as a lower bound", () => {
  const mix = createMix(createProfile(1, 35), createProfile(1, 2));
  const own = { value: 35.6, is_lower_bound: true };
  expect(listRows({}, { ...mix, avg_latency: { ...mix.avg_latency, own } })[1].own?.text).toBe('at least 35');
});

it("shows the gateway's perfect success rate as measured", () => {
  const mix = createMix(createProfile(1, 2), createProfile(1, 2));
  expect(listRows({}, mix)[0]).toMatchObject({ own: { text: '100' }, others: { text: '100 (98–100)' } });
});

it("omits the others' value if there is no common mix", () =>
  expect(listRows({}, {})[0]).toMatchObject({ own: { text: '70' }, others: undefined }));

it('shows only the known bound of a difference', () =>
  expect(listRows({ avg_latency: { value: -3, low: null, high: 1, is_clear: false } })[1]).toMatchObject({
    difference: { text: 'at most +1' },
    badge: undefined,
  }));

describe('if one of several tasks is slower', () => {
  const EQUAL = { value: 0, low: -1, high: 1, is_clear: false };
  const SLOWER = { value: 36, low: 30, high: 42, is_clear: true };
  const mix = createMix(createProfile(0.9, 48), createProfile(0.9, 12));
  const tasks: OwnComparison['tasks'] = [
    { task: 'chat', common_mix: mix, differences: { avg_latency: EQUAL } },
    { task: 'code', common_mix: mix, differences: { avg_latency: SLOWER } },
    { task: 'rare', common_mix: {}, differences: {} },
  ];
  const listLatencies = (whole: OwnDifference, compared = tasks) =>
    listRows({ avg_latency: whole }, undefined, compared)
      .filter(({ title }) => title.includes('latency'))
      .map(({ task, badge }) => [task, badge?.text]);

  it('shows the tasks instead of an equal total', () =>
    expect(listLatencies(EQUAL)).toEqual([
      ['chat', undefined],
      ['code', 'your latency is clearly higher'],
    ]));

  it('mentions longer answers only if the latency is higher', () => {
    const readHint = (value: number) =>
      listRows({ avg_latency: { ...SLOWER, value, low: value - 6, high: value + 6 } })[1].badge?.hint;
    expect([readHint(36), readHint(-36)]).toEqual(['longer answers can cause this', undefined]);
  });

  it('retains a total with a clear difference', () =>
    expect(listLatencies(SLOWER)[0]).toEqual([undefined, 'your latency is clearly higher']));

  it('does not repeat the total for a single task', () =>
    expect(listLatencies(SLOWER, [tasks[1]])).toEqual([[undefined, 'your latency is clearly higher']]));

  it('names the task that it could not compare', () =>
    expect(listUncomparedTasks({ tasks } as OwnComparison)).toEqual(['rare']));
});
