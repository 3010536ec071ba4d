import { buildWatchKeys } from '@secagg/schema/internal/signal/watch-keys';
import { describeRegression } from '../src/describe';
import { describeDetection } from '../src/describe-limits';
import { buildRegressionReport } from '../src/report';
import { summariseUnusedRound } from '../src/summary';
import { createPair, createRequests, History } from './history';

const NO_ALARM = { regressions: [], ended: [] };
const KEYS = ['a:x', 'a:y', 'a:z', 'b:x'];
const change = (prefix: string, values: Parameters<typeof createRequests>[1]) =>
  KEYS.flatMap((key) => createRequests(key, key.startsWith(prefix) ? values : {}));
const healthy = change('', {});
const degraded = change('a', { success: 0.7 });

describe.each([
  ['ordinary rounds', {}],
  ['rounds without noise', { isExact: true }],
  ['robust rounds', { isRobust: true }],
  ['rounds without a latency count', { fields: { latencySamples: false } }],
])('with %s', (_, options) => {
  it.each([
    ['success', 0.7, -0.2],
    ['quality', 0.5, -0.2],
    ['latency', 12, 8],
  ])('reports worse %s once for the whole model', (measure, value, expected) => {
    const { report } = new History().add(10, healthy, options).add(3, change('a', { [measure]: value }), options);
    expect(report.regressions).toMatchObject([{ model: 'a', task: null, measure, start: { round: 11 } }]);
    expect(report.regressions[0].change.value / expected).toBeCloseTo(1, 0.7);
  });
});

it('starts with the seventh round', () => {
  const early = new History().add(5, healthy).add(1, degraded).report;
  expect(early).toMatchObject(NO_ALARM);
  expect(describeDetection(early)).toBe('The baseline is incomplete: detecting regressions needs 7 rounds, and has 6.');
  expect(new History().add(6, healthy).add(1, degraded).report.regressions).toHaveLength(1);
});

it('names one task until the other tasks follow', () => {
  const history = new History().add(10, healthy).add(3, change('a:y', { success: 0.7 }));
  expect(history.report.regressions).toMatchObject([{ model: 'a', task: 'y' }]);
  expect(history.add(2, degraded).report.regressions).toMatchObject([{ task: null, start: { round: 11 } }]);
});

it('detects a fall in values that every round withholds', () => {
  const [before, after] = [0.9, 0.1].map((success) => createRequests('a:x', { count: 100, success }));
  expect(new History().add(28, before).add(8, after).report.regressions).toMatchObject([{ measure: 'success' }]);
});

it('retains the baseline if the catalogue and the resolution change', () => {
  const options = { extraKeys: ['A:first'], fields: { unitsPerRequest: 4096, cost: true } };
  const { report } = new History().add(10, healthy).add(1, degraded, options);
  expect(report).toMatchObject({ regressions: [{ model: 'a', measure: 'success' }], unused_rounds: [] });
});

describe('raises no alarm', () => {
  const mix = (easy: number, hard: number) => [
    ...createRequests('a:easy', { count: easy }),
    ...createRequests('a:hard', { count: hard, success: 0.4, quality: 0.3, latency: 20 }),
  ];

  it.each([
    ['an improvement', healthy, change('a', { success: 1, quality: 0.9, latency: 1 })],
    ['a shift towards a hard task', mix(9000, 1000), mix(1000, 9000)],
    ['the first traffic of a hard task', mix(9000, 0), mix(1000, 9000)],
    ['traffic that stops', healthy, change('', { count: 0 })],
  ])('for %s', (_, before, after) => {
    expect(new History().add(20, before).add(20, after).report).toMatchObject(NO_ALARM);
  });

  it('for pure noise', () => {
    const extraKeys = [...buildWatchKeys([...'abcdefgh']), ...Array.from({ length: 50 }, (_, i) => `${i}:x`)];
    expect(new History().add(44, [], { extraKeys }).report).toMatchObject({ ...NO_ALARM, detectable_loss: null });
  });

  it('for a negligible change in a huge fleet', () => {
    const [before, after] = [{}, { success: 0.899, latency: 4.04 }].map((values) =>
      createRequests('a:x', { count: 1e7, ...values }),
    );
    const { report } = new History().add(20, before).add(2, after);
    expect(report).toMatchObject(NO_ALARM);
    expect(report.detectable_loss?.points).toBeGreaterThan(0.4);
  });

  it('for the first two failures of a model', () => {
    const [before, after] = [1, 0.98].map((success) => createRequests('a:x', { count: 100, success }));
    expect(new History().add(28, before, { isExact: true }).add(1, after, { isExact: true }).report).toMatchObject(
      NO_ALARM,
    );
  });

  it.each([
    ['a higher latency bound', { fields: { latencyBoundSeconds: 5 } }, 'latency'],
    ['a new latency count', { fields: { latencySamples: false } }, 'latency'],
    ['the end of sampling', { drawnEpsilon: 3 }, undefined],
  ])('for %s, and lists the unused rounds', (_, options, measure) => {
    const { report } = new History().add(10, healthy, options).add(2, change('', { latency: 59 }));
    expect(report).toMatchObject({ ...NO_ALARM, unused_rounds: { length: 10 } });
    expect(report.unused_rounds[0].measure).toBe(measure);
  });
});

describe('during a regression', () => {
  const start = () => new History().add(20, healthy).add(4, degraded);

  it('freezes the baseline after its rounds have left the window', () => {
    const { report, rounds } = start().add(39, degraded);
    expect(report.regressions).toMatchObject([{ start: { round: 21 }, change: { value: expect.closeTo(-0.2, 2) } }]);
    expect(buildRegressionReport([...rounds, ...rounds].reverse())).toEqual(report);
  });

  it('ends at the recovery, and detects a relapse', () => {
    const history = start().add(3, healthy);
    expect(history.report).toMatchObject({ regressions: [], ended: [{ reason: 'recovered' }] });
    expect(history.add(1, degraded).report.regressions).toMatchObject([{ start: { round: 28 } }]);
  });

  it.each([
    ['a', null],
    ['a:y', 'y'],
  ])('detects a relapse of %s after the healthy rounds have expired', (prefix, task) => {
    const rows = change(prefix, { success: 0.7 });
    const { report } = new History().add(10, healthy).add(40, rows).add(3, healthy).add(5, rows);
    expect(report.regressions).toMatchObject([
      { task, start: { round: 54 }, change: { value: expect.closeTo(-0.2, 1) } },
    ]);
  });

  it.each([0, 0.85])('reports the current change if the success rate moves to %d', (success) => {
    const [{ change: reported }] = start().add(2, change('a', { success })).report.regressions;
    expect(Math.abs(reported.value - (success - 0.9))).toBeLessThan(0.015);
  });

  it('claims no confirmation from rounds that are too large to test', () => {
    const unused = summariseUnusedRound({ round: 25, timeMs: 0 }, 'too_large');
    expect(buildRegressionReport([...start().rounds, unused]).regressions).toMatchObject([{ stale: true }]);
  });

  it('continues after a partial recovery', () => {
    expect(start().add(20, change('a', { success: 0.85 })).report.ended).toEqual([]);
  });

  it.each([
    ['loses its traffic', change('a', { count: 0 }), 29],
    ['leaves the catalogue', createRequests('b:x'), 14],
  ])('claims no recovery if the model %s', (_, rows, rounds) => {
    const history = start().add(2, rows);
    expect(describeRegression(history.report.regressions[0])).toContain('too little data');
    expect(history.add(rounds, rows).report).toMatchObject({ regressions: [], ended: [{ reason: 'no_data' }] });
  });
});

describe('with watched models', () => {
  it.each([
    ['a', 'b', -0.1],
    ['b', 'a', 0.1],
  ])('reports that %s fell relative to %s', (model, rival, lead) => {
    const exact = { isExact: true };
    const { report } = new History().add(10, createPair('a', 'b'), exact).add(1, createPair('a', 'b', lead), exact);
    // The margin is 1.96 * sqrt(2/3 * (1/5000 + 1/50000)).
    expect(report.regressions.map(describeRegression)).toEqual([
      `The net win rate of ${model} fell by 10.0 points relative to ${rival} (95% interval: 7.6 to 12.4), with an estimated start in round 11 on 1970-01-12.`,
    ]);
    expect(report.models.map((entry) => entry.model)).toEqual([model, rival]);
  });

  it('names one of three models, and no rival at its recovery', () => {
    const rows = (fall: number) => [
      ...createPair('a', 'b', fall),
      ...createPair('a', 'c'),
      ...createPair('b', 'c', -fall),
    ];
    const { report } = new History().add(10, rows(0)).add(40, rows(0.2)).add(10, rows(0));
    expect(report).toMatchObject({ regressions: [], ended: [{ model: 'b', relative_to: null, reason: 'recovered' }] });
  });

  it("does not mistake a rival's outage for a recovery", () => {
    const rows = (a: number, b: number) => [
      ...createPair('a', 'b', a - b),
      ...createPair('a', 'c', a),
      ...createPair('b', 'c', b),
    ];
    const history = new History().add(20, rows(0, 0)).add(5, rows(-0.1, 0));
    for (const rival of [-0.9, -0.9, 0, 0]) {
      const [first] = history.add(1, rows(-0.1, rival)).report.regressions;
      expect(first).toMatchObject({ model: 'a', start: { round: 21 }, change: { value: expect.closeTo(-0.1, 1.5) } });
    }
  });

  it('names the rival if its fall ends a long regression', () => {
    const [before, during, after] = [0.2, 0.1, 0.5].map((lead) => createPair('a', 'b', lead));
    expect(new History().add(10, before).add(40, during).add(2, after).report.regressions).toMatchObject([
      { model: 'b', relative_to: 'a', change: { value: expect.closeTo(-0.3, 1) } },
    ]);
  });

  it('states that newly watched models have no baseline yet', () => {
    const rows = [...healthy, ...createPair('a', 'b')];
    const history = new History().add(10, healthy);
    expect(describeDetection(history.add(2, rows).report)).toContain('Comparisons cannot detect');
    expect(describeDetection(history.add(5, rows).report)).not.toContain('Comparisons cannot detect');
  });

  it('restarts the baseline if the fleet names another judge', () => {
    const [first, second] = ['j', 'k'].map((judge) => ({ extraKeys: buildWatchKeys(['a', 'b'], judge) }));
    const { report } = new History().add(10, createPair('a', 'b'), first).add(2, createPair('a', 'b', 0.3), second);
    expect(report).toMatchObject({ ...NO_ALARM, unused_rounds: { length: 10 } });
  });
});
