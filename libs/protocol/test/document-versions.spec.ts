/** A party never rolls back its policy or its roster, whichever version of the other document accompanies it. */
import { type FleetDocuments } from '../src/core/fleet/fleet-view';
import { updateFleet } from '../src/core/fleet/update-fleet';
import { distribute, nextDocuments } from './support/rosters';
import { catchCode, quietFleet } from './support/scenario';

const fleet = quietFleet(1, 1, 3);
const [router] = fleet.routers;
const older = router.state.view.documents;
const current = nextDocuments(fleet, { policy: () => ({}), revoke: ['router-2'] });
/** These documents have the same versions as the current ones, but other contents. */
const conflicting = nextDocuments(fleet, { policy: (policy) => ({ not_after_ms: policy.not_after_ms + 1 }) });
distribute(fleet, current);
const newer = nextDocuments(fleet, { policy: () => ({}), revoke: ['router-2'] });

describe.each(['policy', 'roster'] as const)('an offered %s', (name) => {
  describe.each(Object.entries({ current, newer }))('if the other document is %s', (_, others) => {
    const offer = (source: FleetDocuments) => updateFleet(router.state.view, { ...others, [name]: source[name] });

    it('is accepted if it is newer', () => expect(offer(newer)).toHaveLength(1));

    it('is rejected if it is older', () => expect(catchCode(() => offer(older))).toBe('policy'));

    it('is rejected if it reuses the current version', () =>
      expect(catchCode(() => offer(conflicting))).toBe('policy'));
  });
});
