import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { type Epoch } from '@secagg/schema';
import { type WorkItem } from '@secagg/schema/internal/messages/work';
import { type RejectedSeat } from '../conditions/number-conditions';
import { SeatOffers } from './seat-offers';

const view = { policy: { committee: { size: 4 } } } as FleetView;
const OFFER = [{ kind: 'seat' } as WorkItem];
const SEAT: RejectedSeat = { epoch: 6, problem: 'outdated', code: 'policy', gap: undefined, isOutdated: true };
const createEpoch = (epoch: number, length = 4): Epoch => ({ epoch, members: Array.from({ length }) }) as Epoch;

describe('after a member has rejected a seat', () => {
  let offers: SeatOffers;
  beforeEach(() => {
    offers = new SeatOffers();
    offers.recordWork(OFFER, [createEpoch(5)], { view, highestEpoch: 5 });
    offers.recordRejected(SEAT);
  });

  it('reports the seat until a poll finds no work', () => {
    expect(offers.findRejected()).toBe(SEAT);
    offers.recordNoWork();
    expect(offers.findRejected()).toBeUndefined();
  });

  it('reports nothing once the work lacks the offer', () => {
    offers.recordWork([], [createEpoch(5)], { view, highestEpoch: 5 });
    expect(offers.findRejected()).toBeUndefined();
  });

  it.each<[string, Epoch[], number]>([
    ['the seat stays empty', [createEpoch(6, 3), createEpoch(5)], 6],
    ['it rejects the new epoch', [createEpoch(6, 3), createEpoch(5)], 5],
    ['the coordinator is behind', [createEpoch(4)], 5],
    ['there is no committee', [], 5],
  ])('reports a withdrawn offer if %s', (_, epochs, highestEpoch) => {
    offers.recordNoWork();
    offers.recordWork([], epochs, { view, highestEpoch });
    expect(offers.findRejected()).toBe(SEAT);
  });
});
