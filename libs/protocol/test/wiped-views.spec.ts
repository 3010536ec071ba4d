/** A member of the aggregator classes opens its boxes before it can check the signed list of contributions. */
import { memberViewsMessage } from '@secagg/schema/internal/messages/round';
import { checkClosing } from '../src/core/member/check-views';
import { type CommitteeDesk } from '../src/local/local-member';
import { catchCode, quietFleet, Scenario } from './support/scenario';

jest.mock('../src/core/member/check-views', () => {
  const actual = jest.requireActual<{ checkClosing: typeof checkClosing }>('../src/core/member/check-views');
  return { ...actual, checkClosing: jest.fn(actual.checkClosing) };
});

it('wipes the seeds if the coordinator omits a signed contribution', () => {
  const { fleet, closeMs } = new Scenario(quietFleet(4, 2, 4)).contribute();
  const { coordinator } = fleet;
  coordinator.tick(closeMs);
  const desk: Partial<CommitteeDesk> = {
    work: (id, nowMs) => coordinator.work(id, nowMs),
    views: (key, member) => {
      const list = memberViewsMessage.decode(coordinator.views(key, member));
      return memberViewsMessage.encode({ ...list, views: list.views.slice(1) });
    },
  };
  expect(catchCode(() => fleet.members[0].work(desk as CommitteeDesk, closeMs))).toBe('bad_proposal');
  const [[opened]] = jest.mocked(checkClosing).mock.calls;
  const seeds = opened.seeds.flatMap((held) => [...(held?.values() ?? [])]);
  expect(seeds.map((seed) => seed.some(Boolean))).toEqual(new Array(9).fill(false));
});
