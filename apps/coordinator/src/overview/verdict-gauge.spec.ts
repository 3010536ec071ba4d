import { setImmediate } from 'node:timers/promises';
import { deferredForBudget, deferredForRequests, lowTraffic } from '../conditions/schedule-conditions';
import { approval, fleetForming, noEpoch, noRouters } from '../conditions/fleet-conditions';
import { VerdictGauge } from './verdict-gauge';

const deferral = { cluster: 'a', canStart: false, cause: '' };
const firstSteps = { routers: 1, needed: 3, absent: [] };
const waiting = approval({ names: ['tokyo'] });

async function refreshTwice(listProblems: Parameters<VerdictGauge['refreshInBackground']>[0]): Promise<unknown[]> {
  const coordinatorWell = jest.fn<void, [boolean]>();
  const gauge = new VerdictGauge({ coordinatorWell });
  gauge.refreshInBackground(listProblems);
  gauge.refreshInBackground(listProblems);
  await setImmediate();
  return coordinatorWell.mock.calls.flat();
}

it.each([
  ['a note', [lowTraffic(deferral)], true],
  ['a problem that is due', [deferredForRequests(deferral)], false],
  ['a broken fleet', [noEpoch({ missing: [], needed: 3 })], false],
  ['a deferral for the budget', [deferredForBudget(deferral)], true],
  ['another problem during that deferral', [deferredForBudget(deferral), waiting], false],
  ['a fleet without routers', [noRouters(firstSteps), waiting], true],
  ['a fleet that is forming', [fleetForming(firstSteps), waiting], true],
])('judges %s once for concurrent scrapes', async (_, problems, isWell) =>
  expect(await refreshTwice(() => Promise.resolve(problems))).toEqual([isWell]),
);

it('is not well if the overview fails', async () =>
  expect(await refreshTwice(() => Promise.reject(new Error('no database')))).toEqual([false]));
