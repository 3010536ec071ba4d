import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { isSuperseded } from './superseded-round';

const createView = (takenAtMs: number | undefined) =>
  ({
    policy: { version: 2, issued_at_ms: 100, clock_tolerance_ms: 10 },
    roster: { version: 2, issued_at_ms: 50 },
    takenAtMs,
  }) as FleetView;

it.each([
  ['before the new policy was issued', 1, 2, 99, undefined, true],
  ['after the new policy was issued', 1, 2, 100, undefined, false],
  ['before the new roster was issued', 2, 1, 49, undefined, true],
  ['after the new roster was issued', 2, 1, 50, undefined, false],
  ['until the node received the new policy', 1, 2, 209, 200, true],
  ['after the node received the new policy', 1, 2, 210, 200, false],
  ['under the latest documents', 2, 2, 0, 200, false],
  ['under an unknown roster', 1, 3, 0, 200, false],
])('classifies a round announced %s', (_, policy, roster, timeMs, takenAtMs, expected) => {
  const config = { policy_version: policy, roster_version: roster, round_time_ms: timeMs };
  expect(isSuperseded(createView(takenAtMs), config)).toBe(expected);
});
