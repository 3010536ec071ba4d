import { DAY_MS, HOUR_MS } from '@secagg/schema/internal/time-units';
import { DailyRejections } from './daily-rejections';

type Calls = readonly [successes: number, failures: number];
type Traffic = readonly (readonly [model: string | undefined, accepted: Calls, rejected: Calls])[];

let nowMs = 0;

function record(traffic: Traffic, rejections = new DailyRejections(() => nowMs)): DailyRejections {
  for (const [model, ...calls] of traffic) {
    const [accepted, rejected] = calls.map(([successes, failures]) => ({ calls: successes + failures, successes }));
    rejections.add(accepted.calls + rejected.calls, new Map(rejected.calls > 0 ? [['invalid', rejected.calls]] : []));
    rejections.addOutcomes([{ model, accepted, rejected }]);
  }
  return rejections;
}

const healthy: Traffic[number] = ['large', [9000, 1000], [0, 0]];

it.each<[string, Traffic]>([
  ['exactly 1%', [['m', [891, 99], [9, 1]]]],
  ['fewer than 20 reports', [['m', [0, 9], [10, 0]]]],
  ['four rejected failures of a rare model', [healthy, ['m', [50, 0], [0, 4]]]],
])('ignores %s', (_, traffic) => expect(record(traffic).find()).toBeUndefined());

it('reports more than 1%, even if no rate changes', () => {
  const found = record([['m', [890, 99], [10, 1]]]).find();
  expect(found).toEqual({ reports: 1000, rejected: 11, causes: ['invalid'], distortion: undefined });
});

it.each<[string, Traffic[number], object]>([
  ["a rare model's successes", ['m', [0, 10], [90, 0]], { model: 'm', counted: 0, reported: 0.9 }],
  ["a rare model's failures", ['m', [45, 0], [0, 5]], { model: 'm', counted: 1, reported: 0.9 }],
  ['failures without a model', [undefined, [0, 0], [0, 90]], { model: undefined, counted: 0.9 }],
])('reports the rejection of %s below 1%%', (_, calls, distortion) => {
  expect(record([healthy, calls]).find()).toMatchObject({ distortion });
});

it('retains the problem through later valid reports, for a day', () => {
  const rejections = record([['m', [0, 0], [200, 0]]]);
  nowMs += DAY_MS - HOUR_MS;
  expect(record([healthy], rejections).find()).toMatchObject({ rejected: 200 });
  nowMs += HOUR_MS;
  expect(rejections.find()).toBeUndefined();
});
