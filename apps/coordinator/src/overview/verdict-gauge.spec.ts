import { setImmediate } from 'node:timers/promises';
import { deferredForRequests, lowTraffic } from '../conditions/schedule-conditions';
import { noEpoch } from '../conditions/fleet-conditions';
import { VerdictGauge } from './verdict-gauge';

const deferral = { cluster: 'a', canStart: false, cause: '' };

let verdicts: boolean[];
let gauge: VerdictGauge;

beforeEach(() => {
  verdicts = [];
  gauge = new VerdictGauge({ coordinatorWell: (isWell) => void verdicts.push(isWell) });
});
afterEach(() => jest.restoreAllMocks());

async function refresh(listProblems: Parameters<VerdictGauge['refreshInBackground']>[0]): Promise<void> {
  gauge.refreshInBackground(listProblems);
  await setImmediate();
}

it.each([
  ['a note', [lowTraffic(deferral)], true],
  ['a problem that is due', [deferredForRequests(deferral)], false],
  ['a broken fleet', [noEpoch({ missing: [], needed: 3 })], false],
])('judges %s once for concurrent scrapes', async (_, problems, isWell) => {
  await Promise.all([1, 2].map(() => refresh(() => Promise.resolve(problems))));
  expect(verdicts).toEqual([isWell]);
});

it('is not well if the overview fails', async () => {
  await refresh(() => Promise.reject(new Error('no database')));
  expect(verdicts).toEqual([false]);
});

it('is not well while the overview has hung for over a minute', async () => {
  const now = jest.spyOn(performance, 'now').mockReturnValue(5000);
  let finish = (_problems: []): void => undefined;
  const hang = () => new Promise<[]>((resolve) => (finish = resolve));
  await refresh(hang);
  now.mockReturnValue(65_000);
  await refresh(hang);
  expect(verdicts).toEqual([]);
  now.mockReturnValue(65_001);
  await refresh(hang);
  finish([]);
  await setImmediate();
  await refresh(() => Promise.resolve([]));
  expect(verdicts).toEqual([false, true, true]);
});
