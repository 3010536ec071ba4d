/** Tests the policy's limit on committee seats per organisation. */
import { checkEpochTerms, serveTogether } from '../src/core/epoch/verified-epoch';
import { type FleetView } from '../src/core/fleet/fleet-view';
import { LocalFleet } from '../src/local/local-fleet';
import { catchCode, now, random } from './support/scenario';

const fleet = new LocalFleet({ routers: 5, committee: { size: 4, threshold: 2 }, random, nowMs: now });
fleet.startEpoch(now);
const { epoch } = fleet.coordinator.state;

/** Returns a view in which the routers belong to these organisations, in order, with the given seat limit. */
function makeView(organisations: readonly string[], maxSeats?: number): FleetView {
  const { view } = fleet;
  const certificates = new Map(
    [...view.certificates].map(([id, held]) => {
      const index = Number(/^router-(\d)$/.exec(id)?.[1] ?? -1);
      return [id, { ...held, organisation: organisations[index] ?? 'others' }];
    }),
  );
  const committee = { ...view.policy.committee, ...(maxSeats === undefined ? {} : { max_per_organisation: maxSeats }) };
  return { ...view, certificates, policy: { ...view.policy, committee } };
}

const rejectionCode = (view: FleetView) => catchCode(() => checkEpochTerms(view, epoch?.body as never, now));

it('rejects an epoch that exceeds the limit', () => {
  expect(rejectionCode(makeView(['a', 'a', 'a', 'a']))).toBeUndefined();
  expect(rejectionCode(makeView(['a', 'a', 'b', 'b'], 2))).toBeUndefined();
  expect(rejectionCode(makeView(['a', 'a', 'a', 'b'], 2))).toBe('policy');
});

it('seats candidates in order and skips those over the limit', () => {
  const ids = ['router-0', 'router-1', 'router-2', 'router-3', 'nobody'];
  expect(serveTogether(makeView(['a', 'a', 'a', 'b'], 2), ids)).toEqual(['router-0', 'router-1', 'router-3']);
  expect(serveTogether(makeView(['a', 'a', 'a', 'b']), ids)).toEqual(ids.slice(0, 4));
});
