import { type RewardObservation, type RoundLayout } from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { type PoolableRound } from '@secagg/schema/internal/layout/pool-rounds';
import { findPresence, locateGatedMeasures } from '@secagg/schema/internal/layout/presence';
import { buildSignedFields, createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { ownComparisonSchema } from '@secagg/schema/internal/own-values';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { gaussianFrom, uniform } from '@secagg/test-support/random';
import { compareWithOthers } from './compare-with-others';
import { listLowerModels } from './lower-models';
import { computeOwnSuccess } from './own-success';
import { listSlowerPairs } from './slower-pairs';

const KEYS = ['m:code', 'm:general', 'other:general'];
const pairs = { models: ['m', 'other'], maxRequests: 10_000, minimum: { routers: 3, requests: 400 } };
const SIGNED = buildSignedFields(createSignedLayout({ pairs }));
const LINEAR = defaultFields({ quality: true, cost: true, latencySamples: true });
const USUAL = { model: 'm', task: 'general', success: 0.97, latency: 4, cost: 3e-6, quality: 0.7 };

type Round = PoolableRound & { readonly part: Float64Array | undefined };

let random = uniform(1);
let gaussian = gaussianFrom(random);
beforeEach(() => {
  random = uniform(1);
  gaussian = gaussianFrom(random);
});

function drawRequests(length: number, changes: Partial<typeof USUAL> = {}): RewardObservation[] {
  const { model, task, success, latency, cost, quality } = { ...USUAL, ...changes };
  return Array.from({ length }, () => ({
    model,
    task,
    success: random() < success,
    latency_s: latency * Math.exp(0.8 * gaussian()),
    tokens: 1000,
    cost_usd: 1000 * cost * Math.exp(0.6 * gaussian()),
    quality: Number(random() < quality),
  }));
}

/** @param noise the standard error of a request count, which is about 20 in a recommended fleet */
function createRound(
  own: RewardObservation[],
  others: RewardObservation[],
  { round = 1, noise = 20, fields = SIGNED } = {},
): Round {
  const layout = { keys: KEYS, fields, max_requests_per_router: 100_000 } as RoundLayout;
  const [part, rest] = [own, others].map((requests) => accumulate(layout, requests).vector);
  const deviation = noise * fields[0].scale;
  const sums = part.map((value, i) => value + rest[i] + Math.round(deviation * gaussian()));
  const source = { kind: 'sums', sums, noiseVariance: deviation ** 2 } as const;
  return { round, timeMs: round, participants: 6, epsilon: 0.5, layout, source, part };
}

const compare = (...rounds: Round[]) => ownComparisonSchema.parse(compareWithOthers('m', rounds, ({ part }) => part));
const listClear = (...rounds: Round[]): string[] =>
  Object.entries(compare(...rounds).differences).flatMap(([name, { is_clear }]) => (is_clear ? name : []));

it("separates the gateway's part exactly if there is no noise", () => {
  const [own, others] = [drawRequests(300, { success: 0 }), drawRequests(700, { success: 1 })];
  const { own: mine, others: theirs, differences } = compare(createRound(own, others, { noise: 0 }));
  expect(mine).toMatchObject({ total_samples: 300, estimates: { success_rate: { value: 0 } } });
  expect(theirs).toMatchObject({ total_samples: 700, estimates: { success_rate: { value: 1 } } });
  expect(differences.success_rate).toMatchObject({ value: -1, is_clear: true });
});

it.each([
  ['success_rate', { success: 0.9 }],
  ['quality_score', { quality: 0.6 }],
  ['latency_p50', { latency: 2.2 }],
  ['latency_p50', { latency: 7 }],
  ['cost_efficiency', { cost: 5e-6 }],
])('marks only %s for 500 requests with %j', (quantity, changes) =>
  expect(listClear(createRound(drawRequests(500, changes), drawRequests(12_500)))).toEqual([quantity]),
);

it('marks only the latency if longer answers arrive at the same speed', () => {
  const fields = buildSignedFields(createSignedLayout({ pairs, measures: ['success', 'latency', 'speed'] }));
  const drawAnswers = (length: number, latency: number, tokens: number): RewardObservation[] =>
    drawRequests(length, { latency }).map((request) => ({ ...request, output_tokens: tokens }));
  const others = drawAnswers(12_500, 4, 200);
  expect(listClear(createRound(drawAnswers(500, 12, 600), others, { fields }))).toEqual(['latency_p50']);
  expect(listClear(createRound(drawAnswers(500, 12, 200), others, { fields }))).toEqual(['latency_p50', 'speed_p50']);
});

it('compares a measure only in the rounds that decrypted it', () => {
  const fields = buildSignedFields(
    createSignedLayout({ pairs: { ...pairs, minimum: { ...pairs.minimum, measures: {} } } }),
  );
  const [closed, open] = [2, 1].map((round) => createRound(drawRequests(500), drawRequests(5000), { round, fields }));
  for (const { offsets } of locateGatedMeasures(fields))
    for (const offset of offsets) (closed.source.sums as Float64Array)[fields.length + offset] = 0;
  expect(Object.keys(compare(closed).differences)).toEqual(['success_rate', 'latency_p50']);
  const [both, alone] = [compare(closed, open), compare(open)];
  for (const name of ['quality_score', 'cost_efficiency'])
    expect(both.differences[name]).toEqual(alone.differences[name]);
});

it('compares the mean latency if the rounds have no histogram', () => {
  const round = createRound(drawRequests(500, { latency: 8 }), drawRequests(12_500), { fields: LINEAR });
  expect(listClear(round)).toEqual(['avg_latency']);
});

describe.each([
  [25, 1500, 20],
  [500, 400, 20],
  [500, 1500, 20],
  [30, 30, 0],
])('with equal workloads of %i and %i requests, and a noise of %i', (ownCount, otherCount, noise) => {
  it('rarely marks a difference, and its intervals contain zero', () => {
    const runs = Array.from({ length: 100 }, () =>
      Object.values(compare(createRound(drawRequests(ownCount), drawRequests(otherCount), { noise })).differences),
    );
    const all = runs.flat();
    const covering = all.filter(({ low, high }) => (low ?? -1) <= 0 && (high ?? 1) >= 0);
    expect(all.length).toBeGreaterThan(250);
    expect(runs.filter((differences) => differences.some(({ is_clear }) => is_clear)).length).toBeLessThanOrEqual(2);
    expect(covering.length / all.length).toBeGreaterThan(0.94);
  });
});

describe('if the gateway sends more of a slow and unreliable task', () => {
  const drawMix = (code: number, general: number, factor = 1): RewardObservation[] => [
    ...drawRequests(code, { task: 'code', latency: 30 * factor, success: 0.7 }),
    ...drawRequests(general, { latency: 4 * factor }),
  ];

  it("retains each side's own mix in the profiles", () => {
    const { own, others } = compare(createRound(drawMix(900, 100), drawMix(2000, 10_000)));
    expect(own?.estimates?.success_rate.value).toBeCloseTo(0.727, 1);
    expect(others?.estimates?.success_rate.value).toBeCloseTo(0.925, 1);
  });

  it('finds no difference at the common mix', () => {
    const { differences } = compare(createRound(drawMix(900, 100), drawMix(2000, 10_000)));
    for (const { low, high } of [differences.success_rate, differences.latency_p50]) {
      expect(low).toBeLessThan(0);
      expect(high).toBeGreaterThan(0);
    }
  });

  it('marks a difference within the tasks', () =>
    expect(listClear(createRound(drawMix(900, 100, 3), drawMix(2000, 10_000)))).toEqual(['latency_p50']));
});

describe('without noise', () => {
  const createRows = (task: string, length: number, successes: number, scores: number, quality: number) =>
    Array.from({ length }, (_, i) => ({
      model: 'm',
      task,
      success: i < successes,
      latency_s: 1,
      ...(i < scores && { quality }),
    }));

  it('weights each measure by its own counts', () => {
    const own = [...createRows('code', 300, 150, 100, 0.2), ...createRows('general', 100, 90, 10, 0.8)];
    const others = [...createRows('code', 100, 60, 40, 0.3), ...createRows('general', 900, 900, 500, 0.6)];
    const { common_mix: values, differences } = compare(createRound(own, others, { noise: 0 }));
    // The weights are 300 * 100 / 400 = 75 and 100 * 900 / 1000 = 90.
    expect(values.success_rate.own.value).toBeCloseTo((75 * 0.5 + 90 * 0.9) / 165, 4);
    expect(values.success_rate.others.value).toBeCloseTo((75 * 0.6 + 90) / 165, 4);
    expect(differences.success_rate.value).toBeCloseTo(-0.1, 4);
    // The weights are 100 * 40 / 400 = 10 and 10 * 500 / 1000 = 5.
    expect(values.quality_score.own.value).toBeCloseTo((10 * 0.2 + 5 * 0.8) / 15, 4);
    expect(differences.quality_score.value).toBeCloseTo(0, 4);
  });

  it('does not compare the scores of different tasks', () => {
    const own = [...createRows('code', 300, 300, 300, 0.2), ...createRows('general', 300, 300, 0, 0)];
    const others = [...createRows('code', 300, 300, 0, 0), ...createRows('general', 300, 300, 300, 0.9)];
    const { common_mix: values, differences } = compare(createRound(own, others, { noise: 0 }));
    expect(Object.keys(values)).toEqual(['success_rate', 'latency_p50', 'latency_p95', 'avg_latency']);
    expect(Object.keys(differences)).toEqual(['success_rate', 'latency_p50']);
  });
});

describe('with linear fields and no noise', () => {
  const createRows = (task: string, length: number, latency_s: number): RewardObservation[] =>
    Array.from({ length }, () => ({ model: 'm', task, success: true, latency_s }));
  const compareRows = (own: RewardObservation[], others: RewardObservation[]) =>
    compare(createRound(own, others, { noise: 0, fields: LINEAR }));

  it('assumes the largest deviation that the bound of 60 s allows', () => {
    const { differences } = compareRows(createRows('code', 400, 6), createRows('code', 900, 2));
    // The larger deviation is sqrt(6 * 54) = 18, so the margin is 2 * 18 * sqrt(1 / 400 + 1 / 900) = 2.163.
    expect(differences.avg_latency).toMatchObject({ low: expect.closeTo(1.837), high: expect.closeTo(6.163) });
  });

  // The difference is 3.3 / 1.0817 = 3.05 standard errors. The limit is 3 for one task, and 3.21 for two.
  it.each([
    [0, true],
    [5, true],
    [500, false],
  ])('allows for a second task with %i requests only if it is tested', (requests, isClear) => {
    const general = createRows('general', requests, 1);
    const { tasks } = compareRows(
      [...createRows('code', 400, 6), ...general],
      [...createRows('code', 900, 2.7), ...general],
    );
    expect(tasks.find(({ task }) => task === 'code')?.differences.avg_latency.is_clear).toBe(isClear);
  });

  it("lists the gateway's busiest task first, and retains a task without a comparison", () => {
    const { tasks } = compareRows(
      [...createRows('code', 50, 1), ...createRows('general', 90, 1)],
      createRows('code', 900, 1),
    );
    expect(tasks.map(({ task, differences }) => [task, Object.keys(differences)])).toEqual([
      ['general', []],
      ['code', ['avg_latency']],
    ]);
  });
});

it('does not compare a withheld latency that counts as zero', () => {
  const round = createRound(drawRequests(500, { latency: 0 }), drawRequests(12_500), { fields: defaultFields() });
  expect(Object.keys(compare(round).differences)).toEqual(['success_rate']);
});

describe('when it lists the models with lower results', () => {
  const listLower = (own: RewardObservation[], others = drawRequests(3000)): string[] =>
    listLowerModels([createRound(own, others)], ({ part }) => part).flatMap(({ measures }) => measures);

  it.each([
    [{ success: 0.8 }, ['success_rate']],
    [{ quality: 0.5 }, ['quality_score']],
    [{ success: 1, quality: 0.9, latency: 20 }, []],
  ])('finds the measures for %j', (changes, measures) =>
    expect(listLower(drawRequests(1000, changes))).toEqual(measures),
  );

  it('ignores a clear difference of less than one point', () => {
    const draw = (failures: number) => [
      ...drawRequests(10_000 - failures, { success: 1 }),
      ...drawRequests(failures, { success: 0 }),
    ];
    const round = createRound(draw(130), draw(50), { noise: 0 });
    expect(listClear(round)).toEqual(['success_rate']);
    expect(listLowerModels([round], ({ part }) => part)).toEqual([]);
  });
});

describe('when it lists the slower pairs of a mean latency', () => {
  /** With a bound of 60 s, the difference between 20 s and 10 s has a standard error of 40 s / sqrt(requests). */
  function compareMeans(requests: number, own: number, others: number) {
    const createRows = (latency_s: number) =>
      drawRequests(requests, { success: 1 }).map((row) => ({ ...row, latency_s }));
    const round = createRound(createRows(own), createRows(others), { noise: 0, fields: LINEAR });
    return { clear: listClear(round), slower: listSlowerPairs([round], ({ part }) => part) };
  }

  it.each([
    ['three and a half standard errors', 196, 20, []],
    ['five standard errors', 400, 20, [{ model: 'm', task: 'general' }]],
    ['a ratio of 1.4', 5000, 14, []],
    ['a ratio of 1.6', 5000, 16, [{ model: 'm', task: 'general' }]],
  ])('handles a clear difference of %s', (_, requests, own, slower) =>
    expect(compareMeans(requests, own, 10)).toEqual({ clear: expect.arrayContaining(['avg_latency']), slower }),
  );
});

describe('when it selects pairs and rounds', () => {
  const createUsual = (round: number, own = drawRequests(100)): Round =>
    createRound(own, [...drawRequests(1000), ...drawRequests(500, { task: 'code' })], { round, noise: 0 });

  function close(round: Round): Round {
    const sums = Float64Array.from(round.source.sums, (sum, i) =>
      i % SIGNED.length === findPresence(SIGNED) ? sum : 0,
    );
    return { ...round, source: { ...round.source, sums } };
  }

  it.each([
    ['the pair was closed', () => close(createUsual(2))],
    ['the node has no part', () => ({ ...createUsual(2), part: undefined })],
    ['the gateway used another model', () => createUsual(2, drawRequests(100, { model: 'other' }))],
  ])('omits a round in which %s', (_, createLatest) => {
    const expected = { rounds: [1], own: { total_samples: 100 }, others: { total_samples: 1000 } };
    expect(compare(createLatest(), createUsual(1))).toMatchObject(expected);
    expect(compare(createLatest())).toEqual({
      model: 'm',
      rounds: [],
      own: null,
      others: null,
      common_mix: {},
      differences: {},
      tasks: [],
    });
  });

  it('adds the noise of every round', () => {
    const rounds = [4, 3, 2, 1].map((round) => createRound(drawRequests(50), drawRequests(200), { round }));
    expect(compare(...rounds).others?.estimates?.total_samples.error).toBeCloseTo(40);
  });

  it('withholds the other members if only noise remains', () =>
    expect(compare(createRound(drawRequests(2000), []))).toMatchObject({ others: null, differences: {} }));
});

it.each([SIGNED, LINEAR].map((fields) => ({ fields })))(
  "computes every model's own success in one pass (%#)",
  ({ fields }) => {
    const others = drawRequests(2000);
    const rounds = [
      createRound([...drawRequests(300, { success: 1 }), ...drawRequests(3, { model: 'other', success: 0 })], others, {
        fields,
      }),
      createRound(drawRequests(100, { task: 'code', success: 0 }), others, { fields }),
      { ...createRound(others, others, { fields }), part: undefined },
    ];
    const readPart = jest.fn(({ part }: Round) => part);
    expect(computeOwnSuccess(rounds, readPart).models).toEqual([
      { model: 'm', requests: 400, success_rate: expect.closeTo(0.75, 6) },
      { model: 'other', requests: 3, success_rate: expect.closeTo(0, 6) },
    ]);
    expect(readPart).toHaveBeenCalledTimes(rounds.length);
  },
);

describe('when a sixth of the other costs has a wrong unit', () => {
  const drawOthers = (): RewardObservation[] => [...drawRequests(10_000), ...drawRequests(2000, { cost: 1e-3 })];

  it.each([
    [3e-6, []],
    [30e-6, []],
    [1.5e-6, ['cost_efficiency']],
    [200e-6, ['cost_efficiency']],
  ])('compares a cost of %d with the whole range', (cost, expected) => {
    expect(listClear(createRound(drawRequests(2000, { cost }), drawOthers()))).toEqual(expected);
  });
});

it('marks no difference if both sides have rare expensive requests', () => {
  const drawMix = (length: number) => [
    ...drawRequests(0.8 * length, { cost: 3e-7 }),
    ...drawRequests(0.2 * length, { cost: 3e-5 }),
  ];
  const { differences, common_mix: values } = compare(createRound(drawMix(2000), drawMix(10_000)));
  expect(differences.cost_efficiency.is_clear).toBe(false);
  expect(values.cost_efficiency.own.value).toBeCloseTo(7.5e-6, 5.7);
  expect(values.cost_efficiency.others.is_range).toBe(true);
});

describe('when a third of the calls is cached and one other member reports cents', () => {
  const drawMix = (length: number, cost: number): RewardObservation[] =>
    drawRequests(length).map((request, i) => ({
      ...request,
      cost_usd: 1000 * cost * Math.exp(0.2 * gaussian()) * (i % 3 === 0 ? 0.05 : 1),
    }));

  it("does not mark an honest member's cost", () => {
    const others = [...drawMix(9600, 2e-6), ...drawMix(2400, 200e-6)];
    expect(listClear(createRound(drawMix(2400, 2e-6), others))).toEqual([]);
  });
});

describe('when signals have clipped values', () => {
  const measures = ['success', 'latency', 'cost'];
  const signed = createSignedLayout({ input: 'signals', measures, pairs: { ...pairs, countsClipping: true } });
  const fields = buildSignedFields(signed);

  /** The gateway is faster and cheaper. One side declares 1,000 clipped values of each measure. */
  function compareClipped(side: 'own' | 'others') {
    const others = drawRequests(10_000, { latency: 2.5, cost: 8e-6 });
    const round = createRound(drawRequests(5000, { latency: 0.5, cost: 1e-6 }), others, { fields, noise: 5 });
    for (const [offset, { name, scale }] of fields.entries()) {
      if (!name.endsWith('_clipped')) continue;
      const position = KEYS.indexOf('m:general') * fields.length + offset;
      (round.source.sums as Float64Array)[position] += 1000 * scale;
      if (side === 'own') round.part![position] += 1000 * scale;
    }
    return compare(round);
  }

  it.each(['avg_latency', 'cost_efficiency'])("does not call the gateway's clipped %s lower", (quantity) => {
    const { differences, common_mix: values } = compareClipped('own');
    expect(differences[quantity]).toMatchObject({ low: expect.any(Number), high: null, is_clear: false });
    expect(values[quantity].own.is_lower_bound).toBe(true);
  });

  it.each(['avg_latency', 'cost_efficiency'])("finds the gateway below the others' clipped %s", (quantity) => {
    const { differences, common_mix: values } = compareClipped('others');
    expect(differences[quantity]).toMatchObject({ low: null, high: expect.any(Number), is_clear: true });
    expect(values[quantity].own.is_lower_bound).toBeUndefined();
  });
});
